#include "ops/update/core/turn.h"

/* ------------------------------------------------------------------ changes of the state */

bool
update_is_due(const UpdateState *state, const char *node, const char *boot)
{
    bool is_going_down = state->step == UPDATE_STEP_REBOOT && g_str_equal(state->boot, boot);

    return state->status == UPDATE_RUNNING && g_str_equal(update_state_node(state), node)
           && !is_going_down;
}

static bool
is_at_node(const UpdateTurn *turn, const char *id, const UpdateState *state)
{
    return g_str_equal(state->id, id) && g_str_equal(update_state_node(state), turn->node);
}

bool
update_turn_is_cancelled(const UpdateTurn *turn, const char *id, const UpdateState *state)
{
    return state->status != UPDATE_RUNNING || !is_at_node(turn, id, state) || state->cancel;
}

static void
change_node(UpdateNode *node, const UpdateChange *change, const char *boot)
{
    node->has_begun = node->has_begun || change->has_begun;
    node->is_updated = node->is_updated || change->is_updated;
    node->is_checked = node->is_checked || change->is_checked;
    node->is_done = change->is_done;
    if (change->must_reboot) {
        g_free(node->reboot_from);
        node->reboot_from = g_strdup(boot);
    }
    if (change->keep_maintenance != Q_UNSET) {
        node->keep_maintenance = change->keep_maintenance;
    }
    if (change->restarted != NULL) {
        g_clear_pointer(&node->restarted, g_array_unref);
        node->restarted = g_array_ref(change->restarted);
    }
    if (change->baseline != NULL || change->is_done) {
        g_clear_pointer(&node->baseline, json_object_unref);
        node->baseline = change->baseline != NULL ? json_object_ref(change->baseline) : NULL;
    }
}

bool
update_turn_apply(const UpdateTurn *turn, const char *id, const UpdateChange *change,
                  UpdateState *state, int64_t now_s, GError **error)
{
    bool is_running = state->status == UPDATE_RUNNING;

    /* The success of the command is stored even if the update has been stopped meanwhile. */
    if (!is_at_node(turn, id, state) || (!is_running && !change->is_updated)) {
        return q_set_error(error, Q_ERROR_INVALID, "the rolling update was stopped");
    }
    if (change->line != NULL) {
        update_state_log(state, now_s, "%s", change->line);
    }
    if (change->step != UPDATE_STEP_NONE && is_running) {
        state->step = change->step;
        g_free(state->boot);
        state->boot = g_strdup(turn->boot);
    }
    change_node(update_state_current(state), change, turn->boot);
    if (change->end != UPDATE_NONE) {
        update_state_end(state, change->end, change->why, now_s);
    } else if (update_state_current(state) == NULL) {
        update_state_end(state, UPDATE_DONE, NULL, now_s);
    }
    return true;
}

/* ------------------------------------------------------------------ actions */

/* The arguments of one step. */
typedef struct {
    UpdateTurn *turn;
    const UpdateState *state;
    const UpdateNode *node;
    const UpdateFacts *facts;
} Step;

static UpdateAction
act(const Step *step, UpdateStage stage, UpdateActionKind kind)
{
    step->turn->stage = stage;
    return (UpdateAction){ .kind = kind };
}

static UpdateAction
commit(const Step *step, UpdateStage stage, UpdateChange change)
{
    step->turn->stage = stage;
    return (UpdateAction){ UPDATE_DO_COMMIT, change };
}

/* @failure: (transfer full) */
static UpdateAction
fail(const Step *step, GError *failure)
{
    step->turn->failure = failure;
    return commit(step, TURN_RECORD_FAILURE,
                  (UpdateChange){ .end = UPDATE_FAILED, .why = failure->message });
}

static UpdateAction
end_cancelled(const Step *step)
{
    return commit(step, TURN_LAST_ACTION,
                  (UpdateChange){ .step = UPDATE_STEP_WAIT, .end = UPDATE_CANCELLED });
}

/* The command has succeeded, and no reboot is pending. */
static bool
is_finished(const Step *step)
{
    return step->node->is_updated && g_strcmp0(step->node->reboot_from, step->turn->boot) != 0;
}

/* ------------------------------------------------------------------ the way back */

static UpdateAction
finish(const Step *step)
{
    return is_finished(step)
               ? commit(step, TURN_ENTER_FINISH, (UpdateChange){ .step = UPDATE_STEP_HEALTH })
               : end_cancelled(step);
}

static UpdateAction
return_vms(const Step *step)
{
    if (!step->node->has_begun) {
        return finish(step);
    }
    if (step->node->keep_maintenance == Q_YES) {
        return commit(step, TURN_RETURN_VMS,
                      (UpdateChange){ .line = "the node stays in maintenance, as before" });
    }
    return commit(step, TURN_ENTER_RETURN,
                  (UpdateChange){ .step = UPDATE_STEP_RETURN, .line = "bringing the VMs back" });
}

/* The evacuation forgets a VM once it has started it. Those of a node that stays in maintenance
 * stay down, which matters only if another node follows. */
static UpdateAction
remember_restarts(const Step *step)
{
    const GPtrArray *nodes = step->state->nodes;
    bool is_last = step->node == nodes->pdata[nodes->len - 1];

    if (!is_finished(step) || step->node->restarted != NULL
        || (is_last && step->node->keep_maintenance == Q_YES)) {
        return return_vms(step);
    }
    return act(step, TURN_LIST_STOPPED, UPDATE_DO_LIST_STOPPED);
}

/* After the update of the node, or a cancellation. VMs do not return to a damaged node. */
static UpdateAction
restore(const Step *step)
{
    if (!step->node->is_updated) {
        return return_vms(step);
    }
    return commit(
        step, TURN_ENTER_HEALTH,
        (UpdateChange){ .step = UPDATE_STEP_HEALTH,
                        .line = "waiting until the node is healthy and its replicas are current",
                        .is_checked = is_finished(step) });
}

/* ------------------------------------------------------------------ the update of the node */

/* Before the command and again before the reboot: much can change while a command runs. */
static UpdateAction
empty(const Step *step)
{
    return step->facts->is_cancelled
               ? restore(step)
               : commit(step, TURN_ENTER_EMPTY, (UpdateChange){ .step = UPDATE_STEP_EMPTY });
}

/* A step that the previous task did not finish is repeated, except where that would hide a fault.
 */
static UpdateAction
begin(const Step *step)
{
    const UpdateState *state = step->state;
    const UpdateTurn *turn = step->turn;

    if (step->facts->shuts_down || !update_is_due(state, turn->node, turn->boot)) {
        return act(step, TURN_ENDED, UPDATE_DO_EXIT);
    }
    if (state->step == UPDATE_STEP_COMMAND) {
        return commit(
            step, TURN_ENTER_INTERRUPTED,
            (UpdateChange){ .line =
                                "the task was interrupted: waiting until its command has ended" });
    }
    if (!g_str_equal(state->boot, turn->boot) && state->step != UPDATE_STEP_WAIT
        && state->step != UPDATE_STEP_REBOOT) {
        return fail(step,
                    g_error_new(Q_ERROR, Q_ERROR_IO, "%s has restarted unexpectedly", turn->node));
    }
    if (is_finished(step) || step->facts->is_cancelled) {
        return restore(step);
    }
    return step->node->has_begun
               ? empty(step)
               : commit(step, TURN_ENTER_BEGIN, (UpdateChange){ .step = UPDATE_STEP_HEALTH });
}

static UpdateAction
record_begin(const Step *step)
{
    UpdateChange change = { .line = "emptying the node",
                            .has_begun = true,
                            .baseline = step->facts->baseline };

    /* The administrator may have changed the mode since the update began. */
    if (step->node->keep_maintenance != Q_NO) {
        change.keep_maintenance = step->facts->in_maintenance ? Q_YES : Q_NO;
    }
    return commit(step, TURN_RECORD_BEGIN, change);
}

static UpdateAction
use_empty_node(const Step *step)
{
    if (step->facts->is_cancelled) {
        return restore(step);
    }
    if (step->node->is_updated) {
        return commit(step, TURN_ENTER_REBOOT,
                      (UpdateChange){ .step = UPDATE_STEP_REBOOT, .line = "rebooting" });
    }
    return commit(step, TURN_ENTER_COMMAND,
                  (UpdateChange){ .step = UPDATE_STEP_COMMAND,
                                  .line = step->state->package.id != NULL
                                              ? "installing the package"
                                              : "running the update command" });
}

static UpdateAction
record_command(const Step *step)
{
    QTristate reboot = step->state->reboot;

    return commit(step, TURN_LAST_ACTION,
                  (UpdateChange){ .step = UPDATE_STEP_WAIT,
                                  .is_updated = true,
                                  .must_reboot = reboot != Q_UNSET ? reboot == Q_YES
                                                                   : step->facts->needs_reboot });
}

/* ------------------------------------------------------------------ transitions */

static UpdateAction
after_success(const Step *step)
{
    switch (step->turn->stage) {
    case TURN_NEW:
        return begin(step);
    case TURN_ENTER_INTERRUPTED:
        return act(step, TURN_AWAIT_INTERRUPTED, UPDATE_DO_AWAIT_COMMAND);
    case TURN_AWAIT_INTERRUPTED:
        return fail(step,
                    g_error_new(Q_ERROR, Q_ERROR_IO,
                                "the update command was interrupted: check the packages of %s",
                                step->turn->node));
    case TURN_ENTER_BEGIN:
        return act(step, TURN_AWAIT_READY, UPDATE_DO_AWAIT_READY);
    case TURN_AWAIT_READY:
        return record_begin(step);
    case TURN_RECORD_BEGIN:
        return empty(step);
    case TURN_ENTER_EMPTY:
        return act(step, TURN_CHECK_QUORUM, UPDATE_DO_CHECK_QUORUM);
    case TURN_CHECK_QUORUM:
        return act(step, TURN_EVACUATE, UPDATE_DO_EVACUATE);
    case TURN_EVACUATE:
        return step->facts->is_cancelled ? restore(step)
                                         : act(step, TURN_RECHECK_QUORUM, UPDATE_DO_CHECK_QUORUM);
    case TURN_RECHECK_QUORUM:
        return use_empty_node(step);
    case TURN_ENTER_COMMAND:
        return act(step, TURN_RUN_COMMAND, UPDATE_DO_RUN_COMMAND);
    case TURN_RUN_COMMAND:
        return record_command(step);
    case TURN_ENTER_REBOOT:
        return step->facts->shuts_down ? fail(
                   step, g_error_new_literal(Q_ERROR, Q_ERROR_BUSY, "the cluster is shutting down"))
                                       : act(step, TURN_LAST_ACTION, UPDATE_DO_REBOOT);
    case TURN_ENTER_HEALTH:
        return act(step, TURN_AWAIT_NODE, UPDATE_DO_AWAIT_NODE);
    case TURN_AWAIT_NODE:
        return remember_restarts(step);
    case TURN_LIST_STOPPED:
        return commit(step, TURN_RECORD_STOPPED,
                      (UpdateChange){ .restarted = step->facts->stopped });
    case TURN_RECORD_STOPPED:
        return return_vms(step);
    case TURN_ENTER_RETURN:
        return act(step, TURN_RETURN_VMS, UPDATE_DO_RETURN_VMS);
    case TURN_RETURN_VMS:
        return finish(step);
    case TURN_ENTER_FINISH:
        return act(step, TURN_AWAIT_CLUSTER, UPDATE_DO_AWAIT_CLUSTER);
    case TURN_AWAIT_CLUSTER:
        return commit(step, TURN_LAST_ACTION,
                      (UpdateChange){ .step = UPDATE_STEP_WAIT,
                                      .line = "the node is updated",
                                      .is_done = true });
    case TURN_RECORD_FAILURE:
        return act(step, TURN_ENDED, UPDATE_DO_NOTIFY_FAILURE);
    case TURN_LAST_ACTION:
    case TURN_ENDED:
        break;
    }
    return act(step, TURN_ENDED, UPDATE_DO_EXIT);
}

static UpdateAction
after_failure(const Step *step)
{
    const GError *failure = step->facts->failure;
    bool is_cancelled = step->facts->is_cancelled;

    switch (step->turn->stage) {
    case TURN_ENTER_INTERRUPTED: /* only a line of the log is lost */
        return after_success(step);
    case TURN_ENTER_BEGIN:
    case TURN_AWAIT_READY:
    case TURN_RECORD_BEGIN:
        return is_cancelled ? restore(step) : fail(step, g_error_copy(failure));
    case TURN_RUN_COMMAND:
        return fail(step,
                    g_error_new(Q_ERROR, Q_ERROR_IO, "%s; its output is in the task log of %s",
                                failure->message, step->turn->node));
    case TURN_ENTER_FINISH:
    case TURN_AWAIT_CLUSTER:
        return is_cancelled ? end_cancelled(step) : fail(step, g_error_copy(failure));
    case TURN_RECORD_FAILURE:
    case TURN_ENDED:
        return act(step, TURN_ENDED, UPDATE_DO_EXIT);
    default:
        return fail(step, g_error_copy(failure));
    }
}

UpdateAction
update_turn_step(UpdateTurn *turn, const UpdateState *state, const UpdateFacts *facts)
{
    const Step step = { turn, state, update_state_current(state), facts };

    return facts->failure == NULL ? after_success(&step) : after_failure(&step);
}
