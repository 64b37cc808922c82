#include "guest/node/steward.h"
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
#include "storage/node/disk_fault_record.h"
#include "sys/log.h"

#define ROUND_S 60
#define SOON_MS 200    /* several guests that end at once are one look */
#define MOVING_MS 1000 /* while a guest moves or is being worked on: that task may die */
#define STILL_S 3      /* the same for one that stands still */

struct GuestSteward {
    const char *program;
    GuestRecoverable is_recoverable;
    GuestWatch *watch;
    GuestWatchFunc notify;
    gpointer data;
    CfsClient *cfs; /* publishes the paused VMs */
    bool halted;    /* the last published status listed paused VMs */
    FaultWatch *faults;
    RunnerJob *reconcile, *boot, *leftovers;
};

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

static bool
reconcile(JobRun *run, GError **error)
{
    const GuestSteward *steward = run->data;
    CfsClient *cfs = run->cfs;
    bool unsettled = false;

    /* A VM cannot leave with the record of a dead run or of an unfinished migration. */
    cfs_client_set_relay(cfs, true);
    if (!guest_migrate_settle(cfs, &unsettled, error) || !guest_reconcile(cfs, &unsettled, error)) {
        return false;
    }
    operation_recover_all(cfs, &guest_effects);
    restore_tasks_start(cfs);
    retry_storage_errors(steward, cfs);
    guest_post_stop_start_due(cfs, steward->program, &unsettled);
    /* Only now that the records of earlier runs are cleaned up. */
    runner_wake(steward->boot, 0);
    runner_wake(steward->leftovers, 0);
    run->again_ms = unsettled ? MOVING_MS : 0;
    return true;
}

static bool
find_dead_tasks(JobRun *run, GError **error)
{
    if (operation_recovery_is_due() || restore_tasks_are_due()) {
        runner_wake(((GuestSteward *)run->data)->reconcile, 0);
    }
    return true;
}

static bool
boot(JobRun *run, GError **error)
{
    guest_onboot(run->cfs);
    return true;
}

static bool
delete_leftovers(JobRun *run, GError **error)
{
    operation_delete_leftovers(run->cfs, &guest_effects);
    return true;
}

static bool
balloon(JobRun *run, GError **error)
{
    guest_ballooning_round(run->cfs);
    return true;
}

static const JobRow reconcile_job = {
    .name = "reconcile",
    .action = "check the VMs",
    .run = reconcile,
    .interval_ms = ROUND_S * 1000L,
    .deadline_ms = 10 * 60 * 1000,
    .paths = { IMPORT_STATE_FILE },
    .records_ms = MOVING_MS,
};
static const JobRow dead_tasks_job = {
    .name = "dead-tasks",
    .run = find_dead_tasks,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = STILL_S * 1000L,
    .deadline_ms = 2 * 60 * 1000,
};
static const JobRow balloon_job = {
    .name = "ballooning",
    .run = balloon,
    .interval_ms = GUEST_BALLOONING_S * 1000L,
    .deadline_ms = 10 * 60 * 1000,
};
/* Start delays and the deletion of a large volume can take any time. */
static const JobRow boot_job = { .name = "onboot", .run = boot };
static const JobRow leftovers_job = { .name = "leftovers", .run = delete_leftovers };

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
    } else if (event == GUEST_WATCH_ENDED || is_corrupt) {
        runner_wake(steward->reconcile, SOON_MS);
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
    runner_wake(steward->reconcile, SOON_MS);
}

static void
on_connected(CfsClient *client, gpointer data)
{
    tell_halted(data);
}

GuestSteward *
guest_steward_new(Runner *runner, const char *program, GuestRecoverable is_recoverable,
                  GuestWatchFunc notify, gpointer data)
{
    GuestSteward *steward = g_new0(GuestSteward, 1);

    guest_hook_defer_post_stop();
    steward->program = program;
    steward->is_recoverable = is_recoverable;
    steward->notify = notify;
    steward->data = data;
    steward->reconcile = runner_add(runner, &reconcile_job, steward);
    steward->boot = runner_add(runner, &boot_job, NULL);
    steward->leftovers = runner_add(runner, &leftovers_job, NULL);
    runner_add(runner, &dead_tasks_job, steward);
    runner_add(runner, &balloon_job, NULL);
    steward->faults = fault_watch_new(runner, program, on_faults, steward);
    steward->watch = guest_watch_new(on_event, steward);
    steward->cfs = cfs_client_new_async(program, on_connected, NULL, steward);
    return steward;
}

const GuestWatch *
guest_steward_watch(const GuestSteward *steward)
{
    return steward->watch;
}

void
guest_steward_stop(GuestSteward *steward)
{
    g_clear_pointer(&steward->faults, fault_watch_free);
    g_clear_pointer(&steward->watch, guest_watch_free);
    g_clear_pointer(&steward->cfs, cfs_client_free);
}
