#include "ops/update/core/commands.h"

bool
update_check_not_running(const UpdateState *state, GError **error)
{
    return state->status != UPDATE_RUNNING
           || q_set_error(error, Q_ERROR_BUSY,
                          "a rolling update is running, now on %s: see pvecm rolling-update-status",
                          update_state_node(state));
}

/* The VMs that a failed update has restarted must be up before those of another node go down. */
static void
inherit_restarts(UpdateState *state, const UpdateState *last)
{
    const UpdateNode *old = last->status == UPDATE_FAILED ? update_state_current(last) : NULL;

    if (old == NULL) {
        return;
    }
    GArray *vms = old->has_begun ? old->restarted : old->awaited;
    for (guint i = 0; vms != NULL && i < state->nodes->len; i++) {
        UpdateNode *node = state->nodes->pdata[i];

        if (!old->has_begun || !g_str_equal(node->name, old->name)) {
            node->awaited = g_array_ref(vms);
            return;
        }
    }
}

/* A node that the administrator has put into maintenance stays there. One that an update has left
 * there does not, and is still compared with its state before that update. */
static void
inherit_maintenance(UpdateNode *node, const UpdateState *last)
{
    const UpdateNode *old = update_state_current(last);
    bool is_left_over = old != NULL && g_str_equal(old->name, node->name)
                        && last->step != UPDATE_STEP_WAIT && old->keep_maintenance != Q_YES;

    node->keep_maintenance = is_left_over ? Q_NO : Q_YES;
    if (is_left_over && old->baseline != NULL) {
        node->baseline = json_object_ref(old->baseline);
    }
}

bool
update_state_begin(UpdateState *state, const UpdateOptions *options, const char *id,
                   const GPtrArray *nodes, GHashTable *in_maintenance, int64_t now_s,
                   GError **error)
{
    if (!update_check_not_running(state, error)) {
        return false;
    }
    g_autoptr(UpdateState) last = g_memdup2(state, sizeof *state);
    g_autofree UpdateState *empty = update_state_from_json(NULL);

    *state = *empty;
    g_free(state->id);
    g_free(state->user);
    state->id = g_strdup(id);
    state->user = g_strdup(options->user);
    state->started_at_s = now_s;
    state->command = g_strdup(options->command);
    state->package = (UpdatePackage){ .id = g_strdup(options->package.id),
                                      .version = g_strdup(options->package.version),
                                      .sha256 = g_strdup(options->package.sha256) };
    state->reboot = options->reboot;
    state->allow_shutdown = options->allow_shutdown;
    state->timeout_s = options->timeout_s;
    state->health_timeout_s = options->health_timeout_s;
    state->status = UPDATE_RUNNING;
    state->step = UPDATE_STEP_WAIT;
    for (guint i = 0; i < nodes->len; i++) {
        UpdateNode *node = update_state_add_node(state, nodes->pdata[i]);

        if (g_hash_table_contains(in_maintenance, node->name)) {
            inherit_maintenance(node, last);
        }
    }
    inherit_restarts(state, last);
    return true;
}

bool
update_state_cancel(UpdateState *state, bool force, bool is_online, int64_t now_s, GError **error)
{
    const char *node = update_state_node(state);

    if (state->status == UPDATE_FAILED) {
        g_clear_pointer(&state->error, g_free);
        update_state_end(state, UPDATE_CANCELLED, NULL, now_s);
        update_state_log(state, now_s,
                         "the update is given up. If the node is fit for its VMs, run 'ha-manager "
                         "crm-command node-maintenance disable %s'.",
                         node);
        return true;
    }
    if (state->status != UPDATE_RUNNING) {
        return q_set_error(error, Q_ERROR_CONFLICT, "no rolling update is running");
    }
    if (is_online) {
        state->cancel = true;
        state->force = state->force || force;
        update_state_log(state, now_s, "cancelling: %s",
                         state->step != UPDATE_STEP_COMMAND
                             ? "the node ends its current action and takes its VMs back"
                         : force ? "the command is being stopped"
                                 : "waiting for the command, which --force 1 would stop");
    } else {
        update_state_end(state, UPDATE_CANCELLED, NULL, now_s);
        update_state_log(state, now_s,
                         "%s is offline. When it is back, resume the update, or run 'ha-manager "
                         "crm-command node-maintenance disable %s'.",
                         node, node);
    }
    return true;
}

bool
update_state_resume(UpdateState *state, const UpdateResume *options, int64_t now_s, GError **error)
{
    UpdateNode *current = update_state_current(state);

    if (!update_check_not_running(state, error)) {
        return false;
    }
    if (current == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "there is no unfinished rolling update");
    }
    if ((state->command != NULL || state->package.id != NULL) && !options->is_root) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "only root@pam may resume an update that has its own %s",
                           state->command != NULL ? "command" : "package");
    }
    if (options->accept && !current->is_checked) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "there is nothing to accept: the update of %s has not been checked yet",
                           current->name);
    }
    if (options->accept) {
        current->is_accepted = true;
        update_state_log(state, now_s, "the node's health is accepted as it is");
    }
    if (options->timeout_s > 0) {
        state->timeout_s = options->timeout_s;
    }
    state->status = UPDATE_RUNNING;
    state->step = UPDATE_STEP_WAIT;
    state->ended_at_s = 0;
    g_clear_pointer(&state->error, g_free);
    update_state_log(state, now_s, "the update is resumed");
    return true;
}

bool
update_state_interrupt(UpdateState *state, int64_t now_s, GError **error)
{
    if (state->status != UPDATE_RUNNING) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no rolling update is running");
    }
    update_state_end(state, UPDATE_FAILED, "the cluster was shut down", now_s);
    return true;
}
