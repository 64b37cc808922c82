#include "ops/update/node.h"
#include <inttypes.h>
#include "monitor/checks/host.h"
#include "ops/ha/files.h"
#include "ops/shutdown/local.h"
#include "ops/update/baseline.h"
#include "ops/update/command.h"
#include "ops/update/core/turn.h"
#include "ops/update/core/watch.h"
#include "ops/update/evacuate.h"
#include "ops/update/package.h"
#include "ops/update/plan.h"
#include "ops/update/replicas.h"
#include "ops/update/service.h"
#include "ops/update/state.h"
#include "ops/update/vms.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"

enum {
    COMMIT_WITHIN_MS = 600000,
    RETRY_MS = 1000,
    LOCK_WAIT_MS = 2000,
    CHECK_MS = 2000,
    REPORT_MS = 10000, /* at least, between two lines about a wait */
};

/* A failed download of the package lists is an error, and changed configuration files are kept. */
#define DEFAULT_COMMAND                                                                            \
    "apt-get -q update --error-on=any && apt-get -q -y -o DPkg::Lock::Timeout=300 "                \
    "-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold dist-upgrade"

/* Carries out the actions of core/turn.h. */
typedef struct {
    Ops *ops;
    UpdateTurn turn;
    UpdateFacts facts;
    UpdateState *state; /* as last committed */
    JsonObject *jobs;   /* for update_check_replicas() */
} Task;

static void
task_clear(Task *task)
{
    g_clear_error(&task->turn.failure);
    g_clear_pointer(&task->facts.baseline, json_object_unref);
    g_clear_pointer(&task->facts.stopped, g_array_unref);
    update_state_free(task->state);
    json_object_unref(task->jobs);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Task, task_clear)

/* ------------------------------------------------------------------ the committed state */

typedef struct {
    const Task *task;
    const UpdateChange *change;
} Commit;

static bool
apply(UpdateState *state, int64_t now_s, gconstpointer data, GError **error)
{
    const Commit *commit = data;

    return update_turn_apply(&commit->task->turn, commit->task->state->id, commit->change, state,
                             now_s, error);
}

/* The update itself may restart cfsd and Corosync, so this waits for both. */
static bool
commit(Task *task, const UpdateChange *change, GError **error)
{
    QWait wait = q_wait_begin(COMMIT_WITHIN_MS, RETRY_MS);

    if (change->line != NULL) {
        ops_log(task->ops, "%s", change->line);
    }
    for (;;) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", &cause);
        UpdateState *state =
            cfs != NULL ? update_state_change(cfs, apply, &(Commit){ task, change }, &cause) : NULL;

        if (state != NULL) {
            update_state_free(task->state);
            task->state = state;
            return true;
        }
        if (g_error_matches(cause, Q_ERROR, Q_ERROR_INVALID) || shutdown_is_requested()
            || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* The next commit frees it. */
static const UpdateNode *
own_entry(const Task *task)
{
    return update_state_current(task->state);
}

static void
on_progress(const char *line, gpointer task)
{
    commit(task, &(UpdateChange){ .line = line }, NULL); /* the next step reports a failure */
}

static bool
is_cancelled(gpointer data)
{
    const Task *task = data;
    CfsClient *cfs = ops_cfs(task->ops, NULL);
    g_autoptr(UpdateState) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;

    return state != NULL && update_turn_is_cancelled(&task->turn, task->state->id, state);
}

/* With a connection of its own, because the command may restart cfsd. */
static bool
is_forced(gpointer data)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", NULL);
    g_autoptr(UpdateState) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;

    return state != NULL && state->force;
}

/* ------------------------------------------------------------------ waiting for health */

/* Errors: Q_ERROR_BUSY: a replica is being copied, so the time limit does not apply now */
typedef bool (*Check)(Task *task, GError **error);

/* Repeats @check until it passes, or until @ends. @extra_s: is added to the time limit */
static bool
await(Task *task, Check check, int64_t extra_s, bool (*ends)(gpointer task), GError **error)
{
    int64_t limit_s = task->state->health_timeout_s + extra_s, report_at_ms = 0;
    QWait wait = q_wait_begin(limit_s * 1000, CHECK_MS);
    g_autofree char *reported = NULL;

    for (;;) {
        g_autoptr(GError) why = NULL;

        if (ops_cfs(task->ops, &why) != NULL && check(task, &why)) {
            return true;
        }
        int64_t now_ms = q_clock_mono_ms();
        if (g_error_matches(why, Q_ERROR, Q_ERROR_BUSY)
            && wait.deadline_ms < now_ms + UPDATE_SETTLE_MS) {
            wait = q_wait_begin(UPDATE_SETTLE_MS, CHECK_MS);
        }
        if (!shutdown_check_not_requested(error)) {
            return false;
        }
        if (ends(task)) {
            return q_wrap_error(error, why, Q_ERROR_BUSY, "cancelled while waiting: %s",
                                why->message);
        }
        g_autofree char *line = g_strconcat("waiting: ", why->message, NULL);
        if (!wait.expired && now_ms >= report_at_ms && g_strcmp0(line, reported) != 0) {
            if (!commit(task, &(UpdateChange){ .line = line }, error)) {
                return false;
            }
            g_free(reported);
            reported = g_steal_pointer(&line);
            report_at_ms = now_ms + REPORT_MS;
        }
        if (!q_wait_pause(&wait, NULL)) {
            return q_wrap_error(error, why, Q_ERROR_TIMEOUT, "not healthy after %" PRId64 " s: %s",
                                limit_s, why->message);
        }
        g_clear_pointer(&task->ops->cfs, cfs_client_free); /* cfsd may have restarted */
    }
}

/* @vmids: (nullable) */
static bool
check_vms_up(Task *task, const GArray *vmids, GError **error)
{
    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        if (!update_vm_check_up(task->ops, g_array_index(vmids, uint32_t, i), error)) {
            return false;
        }
    }
    return true;
}

/* Before the node is touched. A baseline that a failed update has left is kept, and the command may
 * then be the repair. */
static bool
check_ready(Task *task, GError **error)
{
    if (!check_vms_up(task, own_entry(task)->awaited, error)) {
        return false;
    }
    if (own_entry(task)->baseline == NULL) {
        task->facts.baseline =
            update_check_sync(task->ops, error) ? update_baseline_record(task->ops, error) : NULL;
        if (task->facts.baseline == NULL) {
            return false;
        }
    }
    g_autoptr(HaStatus) ha = ha_status_read(task->ops->cfs);
    task->facts.in_maintenance = g_hash_table_contains(ha->requests, task->ops->node);
    return true;
}

/* Before its VMs return. */
static bool
check_node(Task *task, GError **error)
{
    const UpdateNode *node = own_entry(task);

    return node->is_accepted
           || (update_check_replicas(task->ops, task->jobs, error)
               && update_check_sync(task->ops, error)
               && update_baseline_check(task->ops, node->baseline, true, error));
}

/* Before the next node begins. */
static bool
check_cluster(Task *task, GError **error)
{
    const UpdateNode *node = own_entry(task);

    return node->is_accepted
           || (check_vms_up(task, node->restarted, error) && update_check_sync(task->ops, error)
               && update_baseline_check(task->ops, node->baseline, false, error));
}

static bool
await_node(Task *task, GError **error)
{
    if (!own_entry(task)->is_accepted) {
        g_usleep(UPDATE_SETTLE_MS * G_TIME_SPAN_MILLISECOND);
    }
    return await(task, check_node, 0, is_forced, error);
}

static bool
await_cluster(Task *task, GError **error)
{
    const GArray *vmids = own_entry(task)->restarted;
    int64_t longest_s = 0;

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        int64_t boot_s = update_vm_boot_s(task->ops, g_array_index(vmids, uint32_t, i));

        longest_s = MAX(longest_s, boot_s);
    }
    return await(task, check_cluster, longest_s, is_cancelled, error);
}

/* ------------------------------------------------------------------ the actions */

static const CommandWatch command_watch = { .record_path = Q_RUN_DIR "/rolling-update.command",
                                            .must_stop = is_forced };

static bool
run_command(Task *task, GError **error)
{
    const char *command = task->state->command != NULL ? task->state->command : DEFAULT_COMMAND;
    const UpdatePackage *package = &task->state->package;
    int64_t timeout_s = task->state->timeout_s;

    if (package->id != NULL ? !update_package_install(package, &command_watch, timeout_s, error)
                            : !update_command_run(&command_watch, command, timeout_s, error)) {
        return false;
    }
    task->facts.needs_reboot = update_needs_reboot();
    return true;
}

static bool
carry_out(Task *task, const UpdateAction *action, GError **error)
{
    Ops *ops = task->ops;
    const UpdateNode *node = own_entry(task);
    const Evacuation evacuation = { .allow_shutdown = task->state->allow_shutdown,
                                    .may_leave_migrated = node != NULL && node->is_accepted,
                                    .how_to_leave = node != NULL && node->is_checked
                                                        ? "resume the update with '--accept 1'"
                                                        : NULL,
                                    .progress = on_progress,
                                    .is_cancelled = is_cancelled,
                                    .data = task,
                                    .awaits_all_tasks = true };

    switch (action->kind) {
    case UPDATE_DO_COMMIT:
        return commit(task, &action->change, error);
    case UPDATE_DO_AWAIT_COMMAND:
        return update_command_await(&command_watch, error);
    case UPDATE_DO_AWAIT_READY:
        return await(task, check_ready, 0, is_cancelled, error);
    case UPDATE_DO_CHECK_QUORUM:
        /* After the command, this action leads to the reboot. */
        return evacuation_check_quorum(ops, ops->node, error)
               && (!own_entry(task)->is_updated || host_check_reboot(ops->cfs, error));
    case UPDATE_DO_EVACUATE:
        return evacuate(ops, &evacuation, error);
    case UPDATE_DO_RUN_COMMAND:
        return run_command(task, error);
    case UPDATE_DO_REBOOT:
        return q_machine_end(true, error);
    case UPDATE_DO_AWAIT_NODE:
        return await_node(task, error);
    case UPDATE_DO_LIST_STOPPED:
        task->facts.stopped =
            ops_cfs(ops, error) != NULL ? evacuation_stopped_vms(ops, error) : NULL;
        return task->facts.stopped != NULL;
    case UPDATE_DO_RETURN_VMS:
        return evacuation_return(ops, &evacuation, error);
    case UPDATE_DO_AWAIT_CLUSTER:
        return await_cluster(task, error);
    case UPDATE_DO_NOTIFY_FAILURE:
        update_notify_failure(ops->node, task->turn.failure->message);
        break;
    case UPDATE_DO_EXIT:
        break;
    }
    return true;
}

bool
update_node_run(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = update_task_lock(LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autofree char *boot = q_boot_id();
    g_auto(Task) task = { .ops = ops,
                          .turn = { .node = ops->node, .boot = boot },
                          .state = cfs != NULL ? update_state_read(cfs, error) : NULL,
                          .jobs = json_object_new() };
    g_autoptr(GError) failure = NULL;
    UpdateAction action;

    if (task.state == NULL) {
        return false;
    }
    do {
        task.facts.failure = failure;
        task.facts.is_cancelled = is_cancelled(&task);
        task.facts.shuts_down = shutdown_is_requested();
        action = update_turn_step(&task.turn, task.state, &task.facts);
        g_clear_error(&failure);
        bool has_succeeded = carry_out(&task, &action, &failure);
        g_assert(has_succeeded || failure != NULL);
    } while (action.kind != UPDATE_DO_EXIT);
    return task.turn.failure == NULL || q_propagate_error(error, &task.turn.failure);
}
