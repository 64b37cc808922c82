#include "ops/update/control.h"
#include "cfs/client/cluster_version.h"
#include <string.h>
#include "ops/ha/request.h"
#include "ops/shutdown/local.h"
#include "ops/update/plan.h"
#include "ops/update/request.h"
#include "ops/update/state.h"
#include "sys/clock.h"

/* ------------------------------------------------------------------ planning */

/* This node is last by default, so that a command that follows the update here sees most of it. */
static GPtrArray *
nodes_in_order(Ops *ops, char **chosen, GError **error)
{
    g_autoptr(GPtrArray) all = ha_cluster_nodes(ops->cfs, NULL, error);
    g_autoptr(GPtrArray) order = g_ptr_array_new_with_free_func(g_free);

    if (all == NULL) {
        return NULL;
    }
    if (chosen != NULL && *chosen == NULL) {
        q_error_blame(error, "nodes", "the list is empty; leave it out to update all nodes");
        return NULL;
    }
    for (char **node = chosen; node != NULL && *node != NULL; node++) {
        if (!ha_check_node(ops->cfs, "nodes", *node, false, error)) {
            return NULL;
        }
        if (!g_ptr_array_find_with_equal_func(order, *node, g_str_equal, NULL)) {
            g_ptr_array_add(order, g_strdup(*node));
        }
    }
    for (guint i = 0; chosen == NULL && i < all->len; i++) {
        if (strcmp(all->pdata[i], ops->node) != 0) {
            g_ptr_array_add(order, g_strdup(all->pdata[i]));
        }
    }
    if (chosen == NULL) {
        g_ptr_array_add(order, g_strdup(ops->node));
    }
    return g_steal_pointer(&order);
}

static bool
check_takes_part(Ops *ops, JsonArray *members, const char *node, GError **error)
{
    g_autofree char *id = g_strconcat("node/", node, NULL);
    JsonObject *member = update_find_row(members, "id", id);

    if (member == NULL || !q_json_bool(member, "online", false)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "%s is offline: start it, or leave it out with --nodes", node);
    }
    CfsClient *cfs = ops_cfs(ops, error);
    return cfs != NULL && cluster_version_check_peer(cfs, node, error);
}

static bool
plan_node(Ops *ops, const UpdateOptions *options, JsonArray *members, JsonObject *row,
          GError **error)
{
    const char *node = q_json_string(row, "node", "");
    JsonArray *vms =
        check_takes_part(ops, members, node, error) ? evacuation_plan(ops, node, error) : NULL;

    json_object_set_array_member(row, "vms", vms != NULL ? vms : json_array_new());
    return vms != NULL && evacuation_check_quorum(ops, node, error)
           && evacuation_check_plan(vms, node, options->allow_shutdown, error);
}

JsonArray *
update_plan(Ops *ops, const UpdateOptions *options, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GPtrArray) order = cfs != NULL ? nodes_in_order(ops, options->nodes, error) : NULL;
    g_autoptr(HaStatus) ha = order != NULL ? ha_status_read(cfs) : NULL;
    g_autoptr(JsonArray) members = ha != NULL && ha_check_armed(ha, error)
                                       ? update_get_rows(ops, ops->node, error, "/cluster/status")
                                       : NULL;

    if (members == NULL) {
        return NULL;
    }
    JsonArray *plan = json_array_new();
    for (guint i = 0; i < order->len; i++) {
        JsonObject *row = q_json_with_string("node", order->pdata[i]);
        g_autoptr(GError) problem = NULL;

        if (!plan_node(ops, options, members, row, &problem)) {
            json_object_set_string_member(row, "problem", problem->message);
        }
        json_array_add_object_element(plan, row);
    }
    return plan;
}

/* ------------------------------------------------------------------ changing the state */

typedef struct {
    const UpdateOptions *options;
    JsonArray *plan;
    const HaStatus *ha;
} Start;

static bool
refuse_running(JsonObject *state, GError **error)
{
    return !update_state_is(state, "running")
           || q_set_error(error, Q_ERROR_BUSY,
                          "a rolling update is running, now on %s: see pvecm rolling-update-status",
                          update_state_node(state));
}

static bool
refuse_shutdown(GError **error)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();

    return (!shutdown_is_requested() && !shutdown_record_is_open(cluster))
           || q_set_error(error, Q_ERROR_BUSY,
                          "a cluster shutdown, or the startup after it, is in progress: see pvecm "
                          "shutdown-status");
}

/* The VMs that a failed update has restarted must be up before those of another node go down. */
static void
inherit_restarts(JsonObject *old_state, JsonArray *nodes)
{
    JsonObject *old = update_state_is(old_state, "failed") ? update_state_current(old_state) : NULL;
    bool has_begun = old != NULL && json_object_has_member(old, "faults");
    JsonArray *vms = old != NULL ? q_json_array(old, has_begun ? "restarted" : "awaited") : NULL;

    for (guint i = 0; vms != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *entry = json_array_get_object_element(nodes, i);

        if (!has_begun
            || strcmp(q_json_string(entry, "node", ""), update_state_node(old_state)) != 0) {
            json_object_set_array_member(entry, "awaited", json_array_ref(vms));
            return;
        }
    }
}

/* A node that the administrator has put into maintenance stays there. One that an update has left
 * there does not, and is still compared with its state before that update. */
static JsonObject *
new_entry(JsonObject *old_state, const HaStatus *ha, const char *node)
{
    JsonObject *entry = q_json_with_string("node", node);
    JsonObject *old = update_state_current(old_state);
    bool is_left_over = old != NULL && strcmp(update_state_node(old_state), node) == 0
                        && !update_step_is(old_state, UPDATE_STEP_WAIT)
                        && !q_json_bool(old, "keep-maintenance", false);

    if (g_hash_table_contains(ha->requests, node)) {
        json_object_set_int_member(entry, "keep-maintenance", !is_left_over);
    }
    if (g_hash_table_contains(ha->requests, node) && is_left_over
        && json_object_has_member(old, "baseline")) {
        json_object_set_member(entry, "baseline", json_object_dup_member(old, "baseline"));
    }
    return entry;
}

static bool
begin(JsonObject *state, gconstpointer data, GError **error)
{
    const Start *start = data;
    const UpdateOptions *options = start->options;

    if (!refuse_running(state, error)) {
        return false;
    }
    JsonArray *nodes = json_array_new();
    for (guint i = 0; i < json_array_get_length(start->plan); i++) {
        const char *node = q_json_string(json_array_get_object_element(start->plan, i), "node", "");

        json_array_add_object_element(nodes, new_entry(state, start->ha, node));
    }
    inherit_restarts(state, nodes);
    g_autoptr(GList) names = json_object_get_members(state);
    for (const GList *name = names; name != NULL; name = name->next) {
        json_object_remove_member(state, name->data);
    }
    g_autofree char *id = g_uuid_string_random();
    json_object_set_string_member(state, "id", id);
    json_object_set_string_member(state, "user", options->user);
    json_object_set_int_member(state, "starttime", q_clock_wall_s());
    q_json_set_optional(state, "command", options->command);
    if (options->reboot >= 0) {
        json_object_set_int_member(state, "reboot", options->reboot);
    }
    json_object_set_int_member(state, "allow-shutdown", options->allow_shutdown);
    json_object_set_int_member(state, "timeout", options->timeout_s);
    json_object_set_int_member(state, "health-timeout", options->health_timeout_s);
    json_object_set_string_member(state, "state", "running");
    json_object_set_string_member(state, "step", UPDATE_STEP_WAIT);
    json_object_set_array_member(state, "nodes", nodes);
    json_object_set_array_member(state, "log", json_array_new());
    return true;
}

bool
update_start(Ops *ops, const UpdateOptions *options, JsonArray *plan, GError **error)
{
    g_autoptr(JsonObject) state = update_state_read(ops->cfs, error);

    if (state == NULL || !refuse_running(state, error) || !refuse_shutdown(error)) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(plan); i++) {
        const char *problem =
            q_json_string(json_array_get_object_element(plan, i), "problem", NULL);

        if (problem != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT, "nothing was changed: %s", problem);
        }
    }
    g_autoptr(HaStatus) ha = ha_status_read(ops->cfs);
    return update_state_change(ops->cfs, begin, &(Start){ options, plan, ha }, error);
}

typedef struct {
    GHashTable *online;
    bool force;
} Cancel;

static bool
cancel(JsonObject *state, gconstpointer data, GError **error)
{
    const Cancel *request = data;

    if (update_state_is(state, "failed")) {
        json_object_remove_member(state, "error");
        update_state_end(state, "cancelled", NULL);
        update_state_log(state,
                         "the update is given up. If the node is fit for its VMs, run 'ha-manager "
                         "crm-command node-maintenance disable %s'.",
                         update_state_node(state));
        return true;
    }
    if (!update_state_is(state, "running")) {
        return q_set_error(error, Q_ERROR_CONFLICT, "no rolling update is running");
    }
    if (g_hash_table_contains(request->online, update_state_node(state))) {
        json_object_set_int_member(state, "cancel", 1);
        if (request->force) {
            json_object_set_int_member(state, "force", 1);
        }
        update_state_log(state, "cancelling: %s",
                         !update_step_is(state, UPDATE_STEP_COMMAND)
                             ? "the node ends its current action and takes its VMs back"
                         : request->force ? "the command is being stopped"
                                          : "waiting for the command, which --force 1 would stop");
    } else {
        update_state_end(state, "cancelled", NULL);
        update_state_log(state,
                         "%s is offline. When it is back, resume the update, or run 'ha-manager "
                         "crm-command node-maintenance disable %s'.",
                         update_state_node(state), update_state_node(state));
    }
    return true;
}

bool
update_cancel(Ops *ops, bool force, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GHashTable) online = cfs != NULL ? cfs_online_nodes(cfs) : NULL;

    return cfs != NULL && update_state_change(cfs, cancel, &(Cancel){ online, force }, error);
}

static bool
resume(JsonObject *state, gconstpointer data, GError **error)
{
    const UpdateResume *options = data;
    JsonObject *current = update_state_current(state);

    if (!refuse_running(state, error)) {
        return false;
    }
    if (current == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "there is no unfinished rolling update");
    }
    if (json_object_has_member(state, "command") && !options->is_root) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "only root@pam may resume an update that has its own command");
    }
    if (options->accept && !json_object_has_member(current, "checked")) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "there is nothing to accept: the update of %s has not been checked yet",
                           update_state_node(state));
    }
    if (options->accept) {
        json_object_set_int_member(current, "accepted", 1);
        update_state_log(state, "the node's health is accepted as it is");
    }
    if (options->timeout_s > 0) {
        json_object_set_int_member(state, "timeout", options->timeout_s);
    }
    json_object_set_string_member(state, "state", "running");
    json_object_set_string_member(state, "step", UPDATE_STEP_WAIT);
    json_object_remove_member(state, "error");
    json_object_remove_member(state, "endtime");
    update_state_log(state, "the update is resumed");
    return true;
}

bool
update_resume(Ops *ops, const UpdateResume *options, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    return cfs != NULL && refuse_shutdown(error)
           && update_state_change(cfs, resume, options, error);
}
