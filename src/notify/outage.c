#include "notify/outage.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "notify/dispatch.h"
#include "notify/election.h"
#include "notify/notify.h"
#include "notify/planned_work.h"
#include "notify/queue.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/system_disk.h"

/* Exists from the report of the begin to that of the end, also across a watchdog reset. */
#define REPORTED_FILE Q_STATE_DIR "/notify/no-quorum"

enum { NO_QUORUM_MS = 10 * 1000 };

struct NotifyOutage {
    NotifyDispatch *dispatch;
    NotifyLedger *ledger; /* in memory; its files are paths in the spool. NULL: not sending */
    int64_t since_ms;     /* without quorum; 0: quorate */
    bool began, ended;    /* was reported last, in case REPORTED_FILE cannot be changed */
};

NotifyOutage *
notify_outage_new(void)
{
    NotifyOutage *outage = g_new0(NotifyOutage, 1);

    outage->dispatch = notify_dispatch_new();
    return outage;
}

bool
notify_outage_is_sending(const NotifyOutage *outage)
{
    return !notify_dispatch_is_idle(outage->dispatch);
}

static bool
submit(const char *node, NotifySeverity severity, const char *title, const char *message,
       GError **error)
{
    g_autoptr(NotifyEvent) event = notify_event_new("quorum", node, severity, title, message);

    notify_event_set_field(event, "state", severity == NOTIFY_NOTICE ? "end" : "begin");
    return notify_submit(event, error);
}

static bool
report_begin(NotifyOutage *outage, const char *node, JsonObject *quorum, JsonObject *members,
             GError **error)
{
    JsonObject *list = q_json_object(members, "nodelist");
    g_autoptr(GList) names =
        list != NULL ? g_list_sort(json_object_get_members(list), (GCompareFunc)strcmp) : NULL;
    g_autofree char *title = g_strdup_printf("Node '%s' has no quorum", node);
    g_autoptr(GString) body = g_string_new(NULL);

    g_string_append_printf(body,
                           "Node '%s' has had no quorum for %d s: %s.\n"
                           "/etc/pve is read-only there, and HA cannot run VMs there.\n\n"
                           "Nodes, as seen from '%s':\n",
                           node, NO_QUORUM_MS / 1000, q_json_string(quorum, "why", "unknown"),
                           node);
    for (GList *name = names; name != NULL; name = name->next) {
        bool online = q_json_bool(q_json_object(list, name->data), "online", false);

        g_string_append_printf(body, "  %s: %s\n", (char *)name->data,
                               online ? "online" : "unreachable");
    }
    g_string_append(body, "\nCheck the nodes and their network, starting with: pvecm status\n");
    outage->began = submit(node, NOTIFY_ERROR, title, body->str, error);
    outage->ended = !outage->began;
    return outage->began && q_system_disk_check(REPORTED_FILE, error)
           && q_file_write_atomic(REPORTED_FILE, "", 0, 0600, error);
}

static bool
report_end(NotifyOutage *outage, const char *node, GError **error)
{
    g_autofree char *title = g_strdup_printf("Node '%s' has quorum again", node);
    g_autofree char *message = g_strconcat(title, ".\n", NULL);

    outage->ended = submit(node, NOTIFY_NOTICE, title, message, error);
    outage->began = !outage->ended;
    return outage->ended && q_system_disk_check(REPORTED_FILE, error)
           && (unlink(REPORTED_FILE) == 0 || errno == ENOENT
               || q_set_error_errno(error, errno, "cannot remove '" REPORTED_FILE "'"));
}

static NotifyEvent *
load_file(const char *path, GError **error)
{
    g_autoptr(GPtrArray) events = notify_spool_read(path, NULL);

    if (events == NULL || events->len == 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "cannot read '%s'", path);
        return NULL;
    }
    return g_ptr_array_steal_index(events, 0);
}

static NotifyEvent *
load_entry(const NotifyEntry *entry, gpointer data, GError **error)
{
    return load_file(entry->file, error);
}

static NotifyLedger *
ledger_of_spool(const NotifyContext *context)
{
    NotifyLedger *ledger = notify_ledger_parse(NULL);
    g_autoptr(GPtrArray) paths = notify_spool_paths();

    for (guint i = 0; i < paths->len; i++) {
        g_autoptr(NotifyEvent) event = load_file(paths->pdata[i], NULL);

        if (event != NULL && g_strcmp0(notify_event_field(event, "type"), "quorum") == 0) {
            g_auto(GStrv) targets = notify_route(context, event);

            /* Due at once: the watchdog may be about to reset this node. */
            notify_ledger_add(ledger, event, paths->pdata[i], (const char *const *)targets,
                              q_clock_wall_ms() - NOTIFY_COLLECT_MS);
        }
    }
    return ledger;
}

static bool
note_sent(const NotifyLedger *ledger, const char *path, GError **error)
{
    g_autoptr(NotifyEvent) event = load_file(path, NULL);
    const NotifyEntry *entry = event != NULL ? notify_ledger_find(ledger, event->id) : NULL;
    bool changed = false;

    for (guint i = 0; entry != NULL && i < entry->deliveries->len; i++) {
        const NotifyDelivery *delivery = entry->deliveries->pdata[i];

        if (delivery->state == NOTIFY_SENT
            && !json_object_has_member(event->sent, delivery->target)) {
            json_object_set_int_member(event->sent, delivery->target, delivery->time_s);
            changed = true;
        }
    }
    return !changed || notify_submit(event, error); /* replaces the file */
}

static bool
store_results(NotifyOutage *outage, GError **error)
{
    g_autoptr(GPtrArray) paths = notify_spool_paths();

    notify_dispatch_record(outage->dispatch, outage->ledger);
    notify_dispatch_stored(outage->dispatch);
    for (guint i = 0; i < paths->len; i++) {
        if (!note_sent(outage->ledger, paths->pdata[i], error)) {
            return false;
        }
    }
    return true;
}

static bool
send_due(NotifyOutage *outage, CfsClient *cfs, GError **error)
{
    if (outage->ledger != NULL && !notify_dispatch_has_due(outage->dispatch, outage->ledger)) {
        return true;
    }
    g_autoptr(NotifyContext) context = notify_context_read(cfs, error);
    if (context == NULL) {
        return false;
    }
    if (outage->ledger == NULL) {
        outage->ledger = ledger_of_spool(context);
    }
    notify_dispatch_start(outage->dispatch, outage->ledger, context, load_entry, NULL);
    return true;
}

/* Other planned work does not explain it: the loss of quorum suspends the HA VMs. */
static bool
is_planned(CfsClient *cfs)
{
    g_autoptr(GHashTable) work = planned_work_read(cfs);

    return planned_work_on(work, cfs_client_node(cfs)) == PLANNED_CLUSTER_SHUTDOWN;
}

bool
notify_outage_tick(NotifyOutage *outage, CfsClient *cfs, JsonObject *quorum, JsonObject *members,
                   GError **error)
{
    bool reported =
        outage->began || (!outage->ended && g_file_test(REPORTED_FILE, G_FILE_TEST_EXISTS));

    if (notify_dispatch_collect(outage->dispatch) && !store_results(outage, error)) {
        return false;
    }
    if (q_json_bool(quorum, "quorate", false)) {
        outage->since_ms = 0;
        if (notify_outage_is_sending(outage)) {
            return true;
        }
        g_clear_pointer(&outage->ledger, notify_ledger_free);
        return !reported || report_end(outage, cfs_client_node(cfs), error);
    }
    outage->since_ms = outage->since_ms != 0 ? outage->since_ms : q_clock_mono_ms();
    if (q_clock_mono_ms() - outage->since_ms < NO_QUORUM_MS
        || (!reported && (notify_member_rank(members) > 0 || is_planned(cfs)))) {
        return true;
    }
    return (reported || report_begin(outage, cfs_client_node(cfs), quorum, members, error))
           && send_due(outage, cfs, error);
}
