#include "replication/jobs/diverged_watch.h"
#include <syslog.h>
#include "guest/config/file.h"
#include "notify/notify.h"
#include "replication/replica/copy_list.h"
#include "replication/replica/copy_reports.h"
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_expiry.h"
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
                        "Save it, on node '%s': pvesr diverged export %s DIRECTORY\n",
                        text, vmid, name, node, name);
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
    g_autofree char *text =
        g_strdup_printf("'%s' may contain writes that the VM's present disks lack. It is kept for "
                        "7 days, or for one if its storage is nearly full.",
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

static bool
may_expire(uint32_t vmid, gpointer cfs)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *node = guest_find_node(cfs, vmid, &error);

    if (node == NULL) {
        return error == NULL; /* the VM was destroyed */
    }
    /* A restore, also an interrupted one, locks the VM. */
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);
    bool is_free =
        file != NULL
        && g_strcmp0(guest_get(guest_config_main(file->config), "lock"), DIVERGED_RESTORE_LOCK)
               != 0;
    g_autoptr(GPtrArray) copies = is_free ? copy_list_read(cfs, vmid, NULL) : NULL;
    for (guint i = 0; copies != NULL && i < copies->len; i++) {
        if (copy_is_usable(copies->pdata[i])) {
            return true;
        }
    }
    return false;
}

static bool
announce(const char *name, const char *why, gpointer cfs)
{
    g_autofree char *title = g_strdup_printf("Diverged data of VM %u on node '%s' expires in a day",
                                             diverged_vmid(name), cfs_client_node(cfs));
    g_autofree char *text = g_strdup_printf("'%s' will be deleted in 24 hours: %s.", name, why);

    return send_notification(cfs, name, title, text);
}

void
diverged_watch_expire(CfsClient *cfs)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) ends =
        set != NULL ? diverged_look(set, &(DivergedExpiry){ may_expire, announce, cfs }) : NULL;

    for (guint i = 0; ends != NULL && i < ends->len; i++) {
        const DivergedEnd *end = ends->pdata[i];
        g_autoptr(GError) error = NULL;

        if (!diverged_discard(set, cfs, end->name, &error)) {
            q_warn("cannot discard '%s', will retry: %s", end->name, error->message);
            continue;
        }
        g_autofree char *line = g_strdup_printf("discarded '%s': %s", end->name, end->why);
        q_notice("%s", line);
        cfs_log(cfs, LOG_WARNING, "replication", "root@pam", line);
    }
}
