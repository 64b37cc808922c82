#include "ops/update/node.h"
#include <inttypes.h>
#include <string.h>
#include "ops/ha/files.h"
#include "ops/shutdown/local.h"
#include "ops/update/baseline.h"
#include "ops/update/command.h"
#include "ops/update/evacuate.h"
#include "ops/update/replicas.h"
#include "ops/update/vms.h"
#include "sys/paths.h"
#include "ops/update/plan.h"
#include "ops/update/service.h"
#include "ops/update/state.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/service.h"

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

/* This node's turn. Its entry in the state also has, once they are known:
 *   faults       the turn has begun; an empty object
 *   baseline     of update_baseline_record(), until the node is done
 *   checked      its health has been compared with that; accepted: the result does not count
 *   restarted    IDs of the VMs that were shut down
 *   awaited      those of a failed update, which must be up before this turn begins
 *   updated      the command has succeeded
 *   reboot-from  the boot that has to end before the update goes on */
typedef struct {
    Ops *ops;
    char *boot;
    JsonObject *state; /* as last committed */
    JsonObject *jobs;  /* for update_check_replicas() */
} Turn;

/* One change of the state. Members that are NULL change nothing. */
typedef struct {
    const char *step;
    const char *line;
    JsonObject *remember; /* members for this node's entry */
    const char *end;      /* a final state */
    const char *why;
    bool is_result; /* @remember is stored even if the update has been stopped meanwhile */
    Turn *turn;
} Change;

static bool
is_at_node(JsonObject *state, const Turn *turn)
{
    return strcmp(q_json_string(state, "id", ""), q_json_string(turn->state, "id", "")) == 0
           && strcmp(update_state_node(state), turn->ops->node) == 0;
}

static bool
is_turn_of(JsonObject *state, const Turn *turn)
{
    return update_state_is(state, "running") && is_at_node(state, turn);
}

static void
copy_member(JsonObject *from, const char *name, JsonNode *value, gpointer to)
{
    json_object_set_member(to, name, json_node_copy(value));
}

static bool
apply(JsonObject *state, gconstpointer data, GError **error)
{
    const Change *change = data;
    Turn *turn = change->turn;

    if (!(change->is_result ? is_at_node : is_turn_of)(state, turn)) {
        return q_set_error(error, Q_ERROR_INVALID, "the rolling update was stopped");
    }
    if (change->line != NULL) {
        update_state_log(state, "%s", change->line);
    }
    if (change->step != NULL && update_state_is(state, "running")) {
        json_object_set_string_member(state, "step", change->step);
        json_object_set_string_member(state, "boot", turn->boot);
    }
    if (change->remember != NULL) {
        JsonObject *entry = update_state_current(state);

        json_object_foreach_member(change->remember, copy_member, entry);
        if (q_json_bool(entry, "done", false)) {
            json_object_remove_member(entry, "baseline");
        }
    }
    if (change->end != NULL) {
        update_state_end(state, change->end, change->why);
    } else if (update_state_current(state) == NULL) {
        update_state_end(state, "done", NULL);
    }
    json_object_unref(turn->state);
    turn->state = json_object_ref(state);
    return true;
}

/* The update itself may restart cfsd and Corosync, so this waits for both.
 * @change.remember: (transfer full) */
static bool
commit(Turn *turn, Change change, GError **error)
{
    g_autoptr(JsonObject) remember = change.remember;
    int64_t deadline_ms = q_clock_mono_ms() + COMMIT_WITHIN_MS;

    change.turn = turn;
    if (change.line != NULL) {
        ops_log(turn->ops, "%s", change.line);
    }
    for (;; g_usleep(RETRY_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", &cause);

        if (cfs != NULL && update_state_change(cfs, apply, &change, &cause)) {
            return true;
        }
        if (g_error_matches(cause, Q_ERROR, Q_ERROR_INVALID) || q_clock_mono_ms() > deadline_ms
            || shutdown_is_requested()) {
            return q_propagate_error(error, &cause);
        }
    }
}

static JsonObject *
own_entry(const Turn *turn)
{
    return update_state_current(turn->state);
}

static void
on_progress(const char *line, gpointer turn)
{
    commit(turn, (Change){ .line = line }, NULL); /* the next step reports a failure */
}

static bool
is_cancelled(gpointer data)
{
    const Turn *turn = data;
    CfsClient *cfs = ops_cfs(turn->ops, NULL);
    g_autoptr(JsonObject) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;

    return state != NULL && (!is_turn_of(state, turn) || q_json_bool(state, "cancel", false));
}

/* With a connection of its own, because the command may restart cfsd. */
static bool
is_forced(gpointer data)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", NULL);
    g_autoptr(JsonObject) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;

    return state != NULL && q_json_bool(state, "force", false);
}

static const CommandWatch command_watch = { .record_path = Q_RUN_DIR "/rolling-update.command",
                                            .must_stop = is_forced };

static Evacuation
evacuation_of(Turn *turn)
{
    return (Evacuation){ .allow_shutdown = q_json_bool(turn->state, "allow-shutdown", false),
                         .progress = on_progress,
                         .is_cancelled = is_cancelled,
                         .data = turn,
                         .awaits_all_tasks = true };
}

/* ------------------------------------------------------------------ waiting for health */

/* Errors: Q_ERROR_BUSY: a replica is being copied, so the time limit does not apply now */
typedef bool (*Check)(Turn *turn, GError **error);

/* Repeats @check until it passes, or until @ends. @extra_s: is added to the time limit */
static bool
await(Turn *turn, Check check, int64_t extra_s, bool (*ends)(gpointer turn), GError **error)
{
    int64_t limit_s = q_json_int(turn->state, "health-timeout", UPDATE_HEALTH_S) + extra_s;
    int64_t deadline_ms = q_clock_mono_ms() + limit_s * 1000, report_at_ms = 0;
    g_autofree char *reported = NULL;

    for (;; g_usleep(CHECK_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(GError) why = NULL;

        if (ops_cfs(turn->ops, &why) != NULL && check(turn, &why)) {
            return true;
        }
        int64_t now_ms = q_clock_mono_ms();
        if (g_error_matches(why, Q_ERROR, Q_ERROR_BUSY)) {
            deadline_ms = MAX(deadline_ms, now_ms + UPDATE_SETTLE_MS);
        }
        if (!shutdown_check_not_requested(error)) {
            return false;
        }
        if (ends(turn)) {
            return q_wrap_error(error, why, Q_ERROR_BUSY, "cancelled while waiting: %s",
                                why->message);
        }
        if (now_ms > deadline_ms) {
            return q_wrap_error(error, why, Q_ERROR_TIMEOUT, "not healthy after %" PRId64 " s: %s",
                                limit_s, why->message);
        }
        g_autofree char *line = g_strconcat("waiting: ", why->message, NULL);
        if (now_ms >= report_at_ms && g_strcmp0(line, reported) != 0) {
            if (!commit(turn, (Change){ .line = line }, error)) {
                return false;
            }
            g_free(reported);
            reported = g_steal_pointer(&line);
            report_at_ms = now_ms + REPORT_MS;
        }
        g_clear_pointer(&turn->ops->cfs, cfs_client_free); /* cfsd may have restarted */
    }
}

static bool
is_accepted(const Turn *turn)
{
    return q_json_bool(own_entry(turn), "accepted", false);
}

/* @list: a member of this node's entry */
static bool
check_vms_up(Turn *turn, const char *list, GError **error)
{
    JsonArray *vms = q_json_array(own_entry(turn), list);

    for (guint i = 0; vms != NULL && i < json_array_get_length(vms); i++) {
        if (!update_vm_check_up(turn->ops, (uint32_t)json_array_get_int_element(vms, i), error)) {
            return false;
        }
    }
    return true;
}

/* Before the node is touched. A baseline that a failed update has left is kept, and the command may
 * then be the repair. */
static bool
try_to_begin(Turn *turn, GError **error)
{
    g_autoptr(JsonObject) remember = json_object_new();

    if (!check_vms_up(turn, "awaited", error)) {
        return false;
    }
    if (!json_object_has_member(own_entry(turn), "baseline")) {
        JsonObject *baseline =
            update_check_sync(turn->ops, error) ? update_baseline_record(turn->ops, error) : NULL;

        if (baseline == NULL) {
            return false;
        }
        json_object_set_object_member(remember, "baseline", baseline);
    }
    /* The administrator may have changed the mode since the update began. A stored 0 means that an
     * earlier update has left the node in maintenance. */
    if (q_json_bool(own_entry(turn), "keep-maintenance", true)) {
        g_autoptr(HaStatus) ha = ha_status_read(turn->ops->cfs);

        json_object_set_int_member(remember, "keep-maintenance",
                                   g_hash_table_contains(ha->requests, turn->ops->node));
    }
    json_object_set_object_member(remember, "faults", json_object_new());
    return commit(turn,
                  (Change){ .line = "emptying the node", .remember = g_steal_pointer(&remember) },
                  error);
}

/* Before its VMs return. */
static bool
check_node(Turn *turn, GError **error)
{
    return is_accepted(turn)
           || (update_check_replicas(turn->ops, turn->jobs, error)
               && update_check_sync(turn->ops, error)
               && update_baseline_check(turn->ops, own_entry(turn), true, error));
}

/* Before the next node begins. */
static bool
check_cluster(Turn *turn, GError **error)
{
    return is_accepted(turn)
           || (check_vms_up(turn, "restarted", error) && update_check_sync(turn->ops, error)
               && update_baseline_check(turn->ops, own_entry(turn), false, error));
}

/* ------------------------------------------------------------------ the steps */

/* Before the command and again before the reboot: much can change while a command runs. */
static bool
empty_node(Turn *turn, GError **error)
{
    Evacuation evacuation = evacuation_of(turn);

    return commit(turn, (Change){ .step = UPDATE_STEP_EMPTY }, error)
           && evacuation_check_quorum(turn->ops, turn->ops->node, error)
           && evacuate(turn->ops, &evacuation, error)
           && (is_cancelled(turn) || evacuation_check_quorum(turn->ops, turn->ops->node, error));
}

/* Returns: true also after a cancellation */
static bool
begin_turn(Turn *turn, GError **error)
{
    g_autoptr(GError) cause = NULL;

    return json_object_has_member(own_entry(turn), "faults")
           || (commit(turn, (Change){ .step = UPDATE_STEP_HEALTH }, &cause)
               && await(turn, try_to_begin, 0, is_cancelled, &cause))
           || is_cancelled(turn) || q_propagate_error(error, &cause);
}

static bool
run_command(Turn *turn, GError **error)
{
    g_autofree char *command = g_strdup(q_json_string(turn->state, "command", DEFAULT_COMMAND));
    int64_t timeout_s = q_json_int(turn->state, "timeout", UPDATE_COMMAND_S);
    g_autoptr(GError) cause = NULL;

    if (!commit(turn, (Change){ .step = UPDATE_STEP_COMMAND, .line = "running the update command" },
                error)) {
        return false;
    }
    if (!update_command_run(&command_watch, command, timeout_s, &cause)) {
        return q_wrap_error(error, cause, Q_ERROR_IO, "%s; its output is in the task log of %s",
                            cause->message, turn->ops->node);
    }
    JsonObject *remember = q_json_with_int("updated", 1);
    if (q_json_bool(turn->state, "reboot", update_needs_reboot())) {
        json_object_set_string_member(remember, "reboot-from", turn->boot);
    }
    return commit(
        turn, (Change){ .step = UPDATE_STEP_WAIT, .remember = remember, .is_result = true }, error);
}

static bool
reboot(Turn *turn, GError **error)
{
    return commit(turn, (Change){ .step = UPDATE_STEP_REBOOT, .line = "rebooting" }, error)
           && shutdown_check_not_requested(error) && q_machine_end(true, error);
}

/* VMs do not return to a damaged node, so only a forced cancellation ends this wait. */
static bool
await_node(Turn *turn, bool is_finished, GError **error)
{
    Change change = { .step = UPDATE_STEP_HEALTH,
                      .line = "waiting until the node is healthy and its replicas are current",
                      .remember = is_finished ? q_json_with_int("checked", 1) : NULL };

    if (!commit(turn, change, error)) {
        return false;
    }
    if (!is_accepted(turn)) {
        g_usleep(UPDATE_SETTLE_MS * G_TIME_SPAN_MILLISECOND);
    }
    return await(turn, check_node, 0, is_forced, error);
}

/* The evacuation forgets a VM once it has started it. Those of a node that stays in maintenance
 * stay down, which matters only if another node follows. */
static bool
remember_restarts(Turn *turn, GError **error)
{
    JsonArray *nodes = q_json_array(turn->state, "nodes");
    JsonObject *entry = own_entry(turn);
    bool is_last = entry == json_array_get_object_element(nodes, json_array_get_length(nodes) - 1);

    if (json_object_has_member(entry, "restarted")
        || (is_last && q_json_bool(entry, "keep-maintenance", false))) {
        return true;
    }
    JsonArray *vms = evacuation_stopped_vms(turn->ops, error);
    if (vms == NULL) {
        return false;
    }
    JsonObject *remember = json_object_new();
    json_object_set_array_member(remember, "restarted", vms);
    return commit(turn, (Change){ .remember = remember }, error);
}

static bool
end_cancelled(Turn *turn, GError **error)
{
    return commit(turn, (Change){ .step = UPDATE_STEP_WAIT, .end = "cancelled" }, error);
}

static bool
finish_turn(Turn *turn, GError **error)
{
    JsonArray *vms = q_json_array(own_entry(turn), "restarted");
    g_autoptr(GError) cause = NULL;
    int64_t longest_s = 0;

    for (guint i = 0; vms != NULL && i < json_array_get_length(vms); i++) {
        int64_t boot_s = update_vm_boot_s(turn->ops, (uint32_t)json_array_get_int_element(vms, i));

        longest_s = MAX(longest_s, boot_s);
    }
    if (!commit(turn, (Change){ .step = UPDATE_STEP_HEALTH }, &cause)
        || !await(turn, check_cluster, longest_s, is_cancelled, &cause)) {
        return is_cancelled(turn) ? end_cancelled(turn, error) : q_propagate_error(error, &cause);
    }
    return commit(turn,
                  (Change){ .step = UPDATE_STEP_WAIT,
                            .line = "the node is updated",
                            .remember = q_json_with_int("done", 1) },
                  error);
}

static bool
return_vms(Turn *turn, GError **error)
{
    Evacuation evacuation = evacuation_of(turn);

    if (q_json_bool(own_entry(turn), "keep-maintenance", false)) {
        return commit(turn, (Change){ .line = "the node stays in maintenance, as before" }, error);
    }
    return commit(turn, (Change){ .step = UPDATE_STEP_RETURN, .line = "bringing the VMs back" },
                  error)
           && evacuation_return(turn->ops, &evacuation, error);
}

/* A step that the previous task did not finish is repeated, except where that would hide a fault.
 */
static bool
check_interruption(Turn *turn, GError **error)
{
    bool is_same_boot = strcmp(q_json_string(turn->state, "boot", ""), turn->boot) == 0;

    if (update_step_is(turn->state, UPDATE_STEP_COMMAND)) {
        on_progress("the task was interrupted: waiting until its command has ended", turn);
        return update_command_await(&command_watch, error)
               && q_set_error(error, Q_ERROR_IO,
                              "the update command was interrupted: check the packages of %s",
                              turn->ops->node);
    }
    return is_same_boot || update_step_is(turn->state, UPDATE_STEP_WAIT)
           || update_step_is(turn->state, UPDATE_STEP_REBOOT)
           || q_set_error(error, Q_ERROR_IO, "%s has restarted unexpectedly", turn->ops->node);
}

static bool
advance(Turn *turn, GError **error)
{
    bool is_updated = q_json_bool(own_entry(turn), "updated", false);
    bool must_reboot = strcmp(q_json_string(own_entry(turn), "reboot-from", ""), turn->boot) == 0;
    bool is_finished = is_updated && !must_reboot;

    if (!check_interruption(turn, error)) {
        return false;
    }
    if (!is_finished && !is_cancelled(turn)) {
        if (!begin_turn(turn, error) || (!is_cancelled(turn) && !empty_node(turn, error))) {
            return false;
        }
        if (!is_cancelled(turn)) {
            return is_updated ? reboot(turn, error) : run_command(turn, error);
        }
    }
    bool is_touched = json_object_has_member(own_entry(turn), "faults");
    if ((is_updated && !await_node(turn, is_finished, error))
        || (is_finished && !remember_restarts(turn, error))
        || (is_touched && !return_vms(turn, error))) {
        return false;
    }
    return is_finished ? finish_turn(turn, error) : end_cancelled(turn, error);
}

bool
update_node_run(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = update_task_lock(LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autofree char *boot = q_boot_id();
    g_autoptr(JsonObject) jobs = json_object_new();
    Turn turn = { ops, boot, cfs != NULL ? update_state_read(cfs, error) : NULL, jobs };
    g_autoptr(GError) failure = NULL;

    if (turn.state == NULL) {
        return false;
    }
    if (update_is_due(turn.state, ops->node, boot) && !advance(&turn, &failure)
        && commit(&turn, (Change){ .end = "failed", .why = failure->message }, NULL)) {
        update_notify_failure(ops->node, failure->message);
    }
    json_object_unref(turn.state);
    return failure == NULL || q_propagate_error(error, &failure);
}
