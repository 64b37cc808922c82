#include "ops/update/node.h"
#include <string.h>
#include <unistd.h>
#include "ops/update/evacuate.h"
#include "ops/update/health.h"
#include "ops/update/plan.h"
#include "ops/update/service.h"
#include "ops/update/state.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/service.h"

enum { COMMIT_WITHIN_MS = 600000, RETRY_MS = 1000, LOCK_WAIT_MS = 2000 };

/* A failed download of the package lists is an error, and changed configuration files are kept. */
#define DEFAULT_COMMAND                                                                            \
    "apt-get -q update --error-on=any && apt-get -q -y -o DPkg::Lock::Timeout=300 "                \
    "-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold dist-upgrade"

/* This node's turn. Its entry in the state also has, once they are known:
 *   faults       those that the node had before the update
 *   updated      the command has succeeded
 *   reboot-from  the boot that has to end before the update goes on */
typedef struct {
    Ops *ops;
    char *boot;
    JsonObject *state; /* as last committed */
} Turn;

/* One change of the state. Members that are NULL change nothing. */
typedef struct {
    const char *step;
    const char *line;
    JsonObject *remember; /* members for this node's entry */
    const char *end;      /* a final state */
    const char *why;
    Turn *turn;
} Change;

static bool
is_turn_of(JsonObject *state, const Turn *turn)
{
    return update_state_is(state, "running")
           && strcmp(q_json_string(state, "id", ""), q_json_string(turn->state, "id", "")) == 0
           && strcmp(update_state_node(state), turn->ops->node) == 0;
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

    if (!is_turn_of(state, turn)) {
        return q_set_error(error, Q_ERROR_INVALID, "the rolling update was stopped");
    }
    if (change->line != NULL) {
        update_state_log(state, "%s", change->line);
    }
    if (change->step != NULL) {
        json_object_set_string_member(state, "step", change->step);
        json_object_set_string_member(state, "boot", turn->boot);
    }
    if (change->remember != NULL) {
        json_object_foreach_member(change->remember, copy_member, update_state_current(state));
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
        if (g_error_matches(cause, Q_ERROR, Q_ERROR_INVALID) || q_clock_mono_ms() > deadline_ms) {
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

static Evacuation
evacuation_of(Turn *turn)
{
    return (Evacuation){ .allow_shutdown = q_json_bool(turn->state, "allow-shutdown", false),
                         .progress = on_progress,
                         .is_cancelled = is_cancelled,
                         .data = turn };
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

static bool
remember_faults(Turn *turn, GError **error)
{
    if (json_object_has_member(own_entry(turn), "faults")) {
        return true;
    }
    JsonObject *faults = update_health_faults(turn->ops, error);
    if (faults == NULL) {
        return false;
    }
    JsonObject *remember = json_object_new();
    json_object_set_object_member(remember, "faults", faults);
    return commit(turn, (Change){ .line = "emptying the node", .remember = remember }, error);
}

static bool
run_command(Turn *turn, GError **error)
{
    static const char *const env[] = { "DEBIAN_FRONTEND=noninteractive",
                                       "APT_LISTCHANGES_FRONTEND=none", NULL };
    g_autofree char *command = g_strdup(q_json_string(turn->state, "command", DEFAULT_COMMAND));
    const char *const argv[] = { "/bin/sh", "-c", command, NULL };
    QRunOptions options = { .env = env, .output_fd = STDOUT_FILENO, .outlives = true };

    if (!commit(turn, (Change){ .step = UPDATE_STEP_COMMAND, .line = "running the update command" },
                error)) {
        return false;
    }
    int status = q_run(argv, &options, NULL, NULL, error);
    if (status != 0) {
        return status > 0
               && q_set_error(error, Q_ERROR_IO,
                              "the update command failed with status %d; its output is in the task "
                              "log of %s",
                              status, turn->ops->node);
    }
    JsonObject *remember = q_json_with_int("updated", 1);
    if (q_json_bool(turn->state, "reboot", update_needs_reboot())) {
        json_object_set_string_member(remember, "reboot-from", turn->boot);
    }
    return commit(turn, (Change){ .step = UPDATE_STEP_WAIT, .remember = remember }, error);
}

static bool
reboot(Turn *turn, GError **error)
{
    return commit(turn, (Change){ .step = UPDATE_STEP_REBOOT, .line = "rebooting" }, error)
           && q_machine_end(true, error);
}

static bool
await_health(Turn *turn, GError **error)
{
    Change change = { .step = UPDATE_STEP_HEALTH,
                      .line = "waiting until the node is healthy and its replicas are current" };

    return commit(turn, change, error)
           && update_health_await(turn->ops, q_json_object(own_entry(turn), "faults"), error);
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
check_interruption(const Turn *turn, GError **error)
{
    bool is_same_boot = strcmp(q_json_string(turn->state, "boot", ""), turn->boot) == 0;

    if (update_step_is(turn->state, UPDATE_STEP_COMMAND)) {
        return q_set_error(error, Q_ERROR_IO,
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
        if (!remember_faults(turn, error) || !empty_node(turn, error)) {
            return false;
        }
        if (!is_cancelled(turn)) {
            return is_updated ? reboot(turn, error) : run_command(turn, error);
        }
    }
    bool is_touched = json_object_has_member(own_entry(turn), "faults");
    if ((is_updated && !await_health(turn, error)) || (is_touched && !return_vms(turn, error))) {
        return false;
    }
    if (!is_finished) {
        return commit(turn, (Change){ .step = UPDATE_STEP_WAIT, .end = "cancelled" }, error);
    }
    return commit(turn,
                  (Change){ .step = UPDATE_STEP_WAIT,
                            .line = "the node is updated",
                            .remember = q_json_with_int("done", 1) },
                  error);
}

bool
update_node_run(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = update_task_lock(LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autofree char *boot = q_boot_id();
    Turn turn = { ops, boot, cfs != NULL ? update_state_read(cfs, error) : NULL };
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
