#include "guest/node/steward.h"
#include <gio/gio.h>
#include "cfs/client/conditions.h"
#include "guest/config/import_hold.h"
#include "guest/device/hook.h"
#include "guest/effects.h"
#include "guest/migrate/migrate.h"
#include "guest/node/ballooning.h"
#include "guest/node/corrupt_disk.h"
#include "guest/node/fault_watch.h"
#include "guest/node/onboot.h"
#include "guest/node/paused.h"
#include "guest/node/post_stop.h"
#include "guest/node/reconcile.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/power/restore_task.h"
#include "guest/qemu/frozen.h"
#include "storage/disk_fault_record.h"
#include "sys/log.h"

#define ROUND_S 60
#define SOON_MS 200    /* several guests that end at once are one look */
#define MOVING_MS 1000 /* while a guest moves or is being worked on: that task may die */
#define STILL_S 3      /* the same for one that stands still */

struct GuestSteward {
    char *program;
    GuestRecoverable is_recoverable;
    GuestWatch *watch;
    GuestWatchFunc notify;
    gpointer data;
    CfsClient *cfs; /* to hear of quorum, and to tell who stands still */
    guint round_source, soon_source, still_source, balloon_source;
    bool busy, again; /* a look is under way; another one is wanted after it */
    bool boots;       /* guests are started with the node, which takes as long as they ask for */
    bool deletes;     /* leftover volumes are being deleted */
    bool balloons;    /* a round of ballooning is under way */
    bool halted;      /* the last published status listed paused VMs */
    int refs;         /* the daemon, and what is under way */
    FaultWatch *faults;
};

static void
steward_unref(GuestSteward *steward)
{
    if (--steward->refs == 0) {
        g_free(steward->program);
        g_free(steward);
    }
}

/* HA then starts the VM from its replica. For other VMs, a notification says what to do. */
static bool
kill_if_lost(const GuestSteward *steward, const GuestCall *call, const char *drive, bool is_paused,
             GError **error)
{
    g_auto(GuestHa) ha = { 0 };

    if (!guest_ha_read(call->cfs, call->vmid, &ha, NULL) || !ha.managed
        || !g_str_equal(ha.state, "started")
        || !guest_corrupt_disk_needs_replica(call->cfs, call->vmid, drive, is_paused)
        || !steward->is_recoverable(call->cfs, call->vmid)) {
        return true;
    }
    q_warn("VM %u cannot continue, because QEMU has marked its disk %s as corrupt: killing it",
           call->vmid, drive);
    return guest_kill(call, error);
}

/* A resume repeats the request: if the storage is still full or offline, the VM pauses again at
 * once. That also shows whether the request was for the @corrupt (nullable) drive. */
static bool
handle_storage_error(const GuestSteward *steward, const GuestCall *call, const char *corrupt,
                     bool is_final, GError **error)
{
    g_autoptr(Operation) idle = !guest_is_frozen(call->vmid) ? operation_try(call->vmid) : NULL;
    g_autofree char *status = idle != NULL ? guest_qmp_status(call->vmid, NULL) : NULL;

    if (g_strcmp0(status, "io-error") == 0) {
        return corrupt != NULL && is_final ? kill_if_lost(steward, call, corrupt, true, error)
                                           : guest_resume(call, error);
    }
    return corrupt == NULL || g_strcmp0(status, "running") != 0
           || kill_if_lost(steward, call, corrupt, false, error);
}

static void
retry_storage_errors(const GuestSteward *steward, CfsClient *cfs)
{
    g_autoptr(GPtrArray) pauses =
        cfs_quorate(cfs, NULL) ? guest_pauses_read(cfs, cfs_client_node(cfs)) : NULL;

    for (guint i = 0; pauses != NULL && i < pauses->len; i++) {
        const GuestPause *pause = pauses->pdata[i];
        GuestCall call = {
            .cfs = cfs, .vmid = pause->vmid, .undo = &guest_effects, .say = guest_say_nothing
        };
        g_autoptr(DiskFault) corrupt = disk_fault_record_get(call.vmid, DISK_FAULT_CORRUPT);
        const char *drive = corrupt != NULL ? corrupt->drive : NULL;
        g_autoptr(GError) error = NULL;

        if ((drive != NULL || g_str_equal(pause->state, "io-error"))
            && !handle_storage_error(steward, &call, drive, pause->is_final, &error)) {
            g_autofree char *vm = g_strdup_printf("VM %u", call.vmid);

            q_warn("%s: %s", vm, q_error_message_without(error, vm));
        }
    }
}

/* In a thread, with a connection of its own: it waits for the cluster. */
static void
reconcile(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    GuestSteward *steward = data;
    GError *error = NULL;
    bool unsettled = false;
    g_autoptr(CfsClient) cfs = cfs_client_connect(steward->program, &error);

    /* A VM cannot leave with the record of a dead run or of an unfinished migration. */
    if (cfs != NULL) {
        cfs_client_set_relay(cfs, true);
    }
    if (cfs != NULL && guest_migrate_settle(cfs, &unsettled, &error)
        && guest_reconcile(cfs, &unsettled, &error)) {
        operation_recover_all(cfs, &guest_effects);
        restore_tasks_start(cfs);
        retry_storage_errors(steward, cfs);
        guest_post_stop_start_due(cfs, steward->program, &unsettled);
        g_task_return_int(task, unsettled);
    } else {
        g_task_return_error(task, error);
    }
}

static void
boot(GTask *task, gpointer source, gpointer program, GCancellable *cancellable)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(program, NULL);

    if (cfs != NULL) {
        guest_onboot(cfs);
    }
    g_task_return_boolean(task, TRUE);
}

static void
booted(GObject *source, GAsyncResult *result, gpointer data)
{
    GuestSteward *steward = data;

    steward->boots = false;
    steward_unref(steward);
}

/* After what is on record from before has been settled. */
static void
start_with_node(GuestSteward *steward)
{
    if (steward->boots) {
        return;
    }
    steward->boots = true;
    steward->refs++;
    g_autoptr(GTask) task = g_task_new(NULL, NULL, booted, steward);
    g_task_set_task_data(task, g_strdup(steward->program), g_free);
    g_task_run_in_thread(task, boot);
}

static void
delete_leftovers(GTask *task, gpointer source, gpointer program, GCancellable *cancellable)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(program, NULL);

    if (cfs != NULL) {
        operation_delete_leftovers(cfs, &guest_effects);
    }
    g_task_return_boolean(task, TRUE);
}

static void
deleted(GObject *source, GAsyncResult *result, gpointer data)
{
    GuestSteward *steward = data;

    steward->deletes = false;
    steward_unref(steward);
}

/* In a thread of its own: a large volume takes minutes. */
static void
start_deleting(GuestSteward *steward)
{
    if (!steward->deletes) {
        steward->deletes = true;
        steward->refs++;
        g_autoptr(GTask) task = g_task_new(NULL, NULL, deleted, steward);
        g_task_set_task_data(task, g_strdup(steward->program), g_free);
        g_task_run_in_thread(task, delete_leftovers);
    }
}

static gboolean
look_soon(gpointer data)
{
    GuestSteward *steward = data;

    steward->soon_source = 0;
    guest_steward_look(steward);
    return G_SOURCE_REMOVE;
}

static void
reconciled(GObject *source, GAsyncResult *result, gpointer data)
{
    GuestSteward *steward = data;
    g_autoptr(GError) error = NULL;

    bool unsettled = g_task_propagate_int(G_TASK(result), &error) > 0;

    /* A cluster that cannot be asked is no news here: the next round asks again. */
    if (error != NULL && error->code != Q_ERROR_UNREACHABLE) {
        q_warn("cannot check the VMs: %s", error->message);
    }
    steward->busy = false;
    if (error == NULL && steward->watch != NULL) {
        start_with_node(steward);
        start_deleting(steward);
    }
    if (unsettled && steward->watch != NULL && steward->soon_source == 0) {
        steward->soon_source = g_timeout_add(MOVING_MS, look_soon, steward);
    }
    if (steward->again && steward->watch != NULL) {
        guest_steward_look(steward);
    }
    steward_unref(steward);
}

void
guest_steward_look(GuestSteward *steward)
{
    steward->again = steward->busy;
    if (steward->busy) {
        return;
    }
    steward->busy = true;
    steward->refs++;
    g_autoptr(GTask) task = g_task_new(NULL, NULL, reconciled, steward);
    g_task_set_task_data(task, steward, NULL);
    g_task_run_in_thread(task, reconcile);
}

static gboolean
look_again(gpointer data)
{
    guest_steward_look(data);
    return G_SOURCE_CONTINUE;
}

static gboolean
look_at_still(gpointer data)
{
    if (operation_recovery_is_due() || restore_tasks_are_due()) {
        guest_steward_look(data);
    }
    return G_SOURCE_CONTINUE;
}

static void
balloon(GTask *task, gpointer source, gpointer program, GCancellable *cancellable)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(program, NULL);

    if (cfs != NULL) {
        guest_ballooning_round(cfs);
    }
    g_task_return_boolean(task, TRUE);
}

static void
ballooned(GObject *source, GAsyncResult *result, gpointer data)
{
    GuestSteward *steward = data;

    steward->balloons = false;
    steward_unref(steward);
}

static gboolean
look_at_balloons(gpointer data)
{
    GuestSteward *steward = data;

    if (!steward->balloons) {
        steward->balloons = true;
        steward->refs++;
        g_autoptr(GTask) task = g_task_new(NULL, NULL, ballooned, steward);
        g_task_set_task_data(task, g_strdup(steward->program), g_free);
        g_task_run_in_thread(task, balloon);
    }
    return G_SOURCE_CONTINUE;
}

static void
on_told(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    /* What was lost with the connection is told again when it is made anew. */
}

static void
tell_halted(GuestSteward *steward)
{
    const char *node = cfs_client_node(steward->cfs);

    if (node == NULL) {
        return; /* told when the connection is made */
    }
    g_autoptr(JsonObject) value = json_object_new();
    JsonObject *guests = guest_watch_halted(steward->watch);
    steward->halted = json_object_get_size(guests) > 0;
    json_object_set_string_member(value, "node", node);
    json_object_set_object_member(value, "guests", guests);
    json_object_set_object_member(value, "errors", guest_watch_io_errors(steward->watch));
    json_object_set_array_member(value, "suspended", guest_watch_suspended(steward->watch));
    disk_faults_publish(fault_watch_faults(steward->faults), value);
    g_autofree char *text = q_json_object_text(value, Q_JSON_COMPACT);
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "key", GUEST_HALTED_KEY);
    json_object_set_string_member(arguments, "text", text);
    cfs_client_send(steward->cfs, "status.set", arguments, on_told, NULL);
}

static void
on_event(uint32_t vmid, GuestWatchEvent event, gpointer data)
{
    GuestSteward *steward = data;
    bool is_corrupt = event == GUEST_WATCH_CORRUPT;
    bool has_changed = event == GUEST_WATCH_HALT || (event == GUEST_WATCH_ENDED && steward->halted);

    if (is_corrupt) {
        fault_watch_suspect(steward->faults, vmid);
    }
    if (event == GUEST_WATCH_IO_ERROR) {
        q_warn("VM %u is paused by an I/O error of its storage: retrying every minute", vmid);
    } else if ((event == GUEST_WATCH_ENDED || is_corrupt) && steward->soon_source == 0) {
        steward->soon_source = g_timeout_add(SOON_MS, look_soon, steward);
    }
    if (has_changed || is_corrupt || event == GUEST_WATCH_IO_ERROR) {
        tell_halted(steward);
    }
    if (steward->notify != NULL) {
        steward->notify(vmid, event, steward->data);
    }
}

/* HA may have to replace a corrupt disk by its replica. */
static void
on_faults(gpointer data)
{
    GuestSteward *steward = data;

    tell_halted(steward);
    if (steward->soon_source == 0) {
        steward->soon_source = g_timeout_add(SOON_MS, look_soon, steward);
    }
}

/* A new epoch: what is on record may have changed without us. */
static void
on_cluster(CfsClient *client, JsonObject *message, gpointer data)
{
    GuestSteward *steward = data;

    if (message != NULL && json_object_has_member(message, "records")) {
        /* A migration may have begun. */
        if (steward->soon_source == 0) {
            steward->soon_source = g_timeout_add(MOVING_MS, look_soon, steward);
        }
    } else if (message == NULL || q_json_bool(message, "quorate", false)
               || q_json_bool(message, "reread", false)
               || json_object_has_member(message, "paths")) {
        guest_steward_look(data);
    }
}

static void
on_connected(CfsClient *client, gpointer data)
{
    tell_halted(data);
    guest_steward_look(data);
}

GuestSteward *
guest_steward_new(const char *program, GuestRecoverable is_recoverable, GuestWatchFunc notify,
                  gpointer data)
{
    GuestSteward *steward = g_new0(GuestSteward, 1);

    guest_hook_defer_post_stop();
    steward->program = g_strdup(program);
    steward->is_recoverable = is_recoverable;
    steward->notify = notify;
    steward->data = data;
    steward->refs = 1;
    steward->faults = fault_watch_new(program, on_faults, steward);
    static const char *const prefixes[] = { IMPORT_STATE_FILE, NULL };
    steward->watch = guest_watch_new(on_event, steward);
    steward->cfs = cfs_client_new_async(program, on_connected, NULL, steward);
    static const char *const records[] = { "records", NULL };
    cfs_client_watch(steward->cfs, prefixes, records, on_cluster, steward);
    steward->round_source = g_timeout_add_seconds(ROUND_S, look_again, steward);
    steward->still_source = g_timeout_add_seconds(STILL_S, look_at_still, steward);
    steward->balloon_source = g_timeout_add_seconds(GUEST_BALLOONING_S, look_at_balloons, steward);
    return steward;
}

const GuestWatch *
guest_steward_watch(const GuestSteward *steward)
{
    return steward->watch;
}

void
guest_steward_free(GuestSteward *steward)
{
    if (steward != NULL) {
        g_clear_handle_id(&steward->round_source, g_source_remove);
        g_clear_handle_id(&steward->soon_source, g_source_remove);
        g_clear_handle_id(&steward->still_source, g_source_remove);
        g_clear_handle_id(&steward->balloon_source, g_source_remove);
        g_clear_pointer(&steward->faults, fault_watch_free);
        g_clear_pointer(&steward->watch, guest_watch_free);
        g_clear_pointer(&steward->cfs, cfs_client_free);
        steward_unref(steward);
    }
}
