#include "replication/jobs/diverged_watch.h"
#include <syslog.h>
#include "notify/notify.h"
#include "replication/replica/copy_reports.h"
#include "replication/replica/diverged.h"
#include "replication/replica/store.h"
#include "sys/log.h"

static bool
send_notification(CfsClient *cfs, const char *name, const char *title, const char *text)
{
    const char *node = cfs_client_node(cfs);
    g_autofree char *vmid = g_strdup_printf("%u", diverged_vmid(name));
    g_autofree char *message =
        g_strdup_printf("%s\n\nList all copies: pvesr copies %s\n"
                        "Switch the VM to this data: pvesr diverged restore %s\n"
                        "Save it, on node '%s': pvesr diverged export %s DIRECTORY\n"
                        "Delete it, on that node: pvesr diverged discard %s\n",
                        text, vmid, name, node, name, name);
    g_autoptr(NotifyEvent) event =
        notify_event_new("replication", node, NOTIFY_WARNING, title, message);
    g_autoptr(GError) error = NULL;

    notify_event_set_field(event, "vmid", vmid);
    if (!notify_submit(event, &error)) {
        q_warn("cannot send the notification for '%s', will retry: %s", name, error->message);
        return false;
    }
    cfs_log(cfs, LOG_WARNING, "replication", "root@pam", title);
    return true;
}

/* The run that makes a set discards it at its end if it is identical. A synchronous session keeps
 * the lock after that point. */
static bool
has_run_ended(uint32_t vmid, int64_t made_s)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, 0, NULL);
    g_autoptr(GPtrArray) replicas = lock == NULL ? replica_list(vmid) : NULL;

    for (guint i = 0; replicas != NULL && i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (replica->in_session && replica->state == REPLICA_IDLE && replica->now.time_s > made_s) {
            return true;
        }
    }
    return lock != NULL;
}

static bool
set_notified(const char *name, bool notified)
{
    g_autoptr(JsonObject) members = q_json_with_int("notified", notified);

    return diverged_update(name, members, NULL);
}

static void
notify_new(CfsClient *cfs, const char *name)
{
    g_autofree char *title = g_strdup_printf("Diverged data of VM %u was set aside on node '%s'",
                                             diverged_vmid(name), cfs_client_node(cfs));
    g_autofree char *text = g_strdup_printf(
        "'%s' may contain writes that the VM's present disks lack. It is kept until "
        "you discard it.",
        name);

    /* Marked first: a record that cannot be written must not cause a notification every second. */
    if (set_notified(name, true) && !send_notification(cfs, name, title, text)) {
        set_notified(name, false);
    }
}

void
diverged_watch_report(CfsClient *cfs)
{
    g_autoptr(JsonArray) records = diverged_list();
    g_autofree char *text = diverged_status_text(records);

    copy_reports_publish(cfs, DIVERGED_STATUS_KEY, text);
    for (guint i = 0; i < json_array_get_length(records); i++) {
        JsonObject *record = json_array_get_object_element(records, i);
        const char *name = q_json_string(record, "name", "");

        if (!q_json_bool(record, "notified", false)
            && has_run_ended(diverged_vmid(name), q_json_int(record, "time", 0))) {
            notify_new(cfs, name);
        }
    }
}
