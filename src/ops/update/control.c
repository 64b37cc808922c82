#include "ops/update/control.h"
#include "cfs/client/cluster_version.h"
#include <string.h>
#include "ops/ha/request.h"
#include "ops/shutdown/local.h"
#include "ops/update/plan.h"
#include "ops/update/request.h"
#include "ops/update/state.h"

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

static bool
change(CfsClient *cfs, UpdateEdit edit, gconstpointer data, GError **error)
{
    g_autoptr(UpdateState) state = update_state_change(cfs, edit, data, error);

    return state != NULL;
}

static bool
refuse_shutdown(GError **error)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();

    return (!shutdown_is_requested() && !shutdown_record_is_open(cluster->view->record))
           || q_set_error(error, Q_ERROR_BUSY,
                          "a cluster shutdown, or the startup after it, is in progress: see pvecm "
                          "shutdown-status");
}

typedef struct {
    const UpdateOptions *options;
    const GPtrArray *nodes;
    const HaStatus *ha;
} Start;

static bool
begin(UpdateState *state, int64_t now_s, gconstpointer data, GError **error)
{
    const Start *start = data;
    g_autofree char *id = g_uuid_string_random();

    return update_state_begin(state, start->options, id, start->nodes, start->ha->requests, now_s,
                              error);
}

bool
update_start(Ops *ops, const UpdateOptions *options, JsonArray *plan, GError **error)
{
    g_autoptr(UpdateState) state = update_state_read(ops->cfs, error);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();

    if (state == NULL || !update_check_not_running(state, error) || !refuse_shutdown(error)) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(plan); i++) {
        JsonObject *row = json_array_get_object_element(plan, i);
        const char *problem = q_json_string(row, "problem", NULL);

        if (problem != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT, "nothing was changed: %s", problem);
        }
        if (!json_object_has_member(row, "skipped")) {
            g_ptr_array_add(nodes, (gpointer)q_json_string(row, "node", ""));
        }
    }
    g_autoptr(HaStatus) ha = ha_status_read(ops->cfs);
    return change(ops->cfs, begin, &(Start){ options, nodes, ha }, error);
}

typedef struct {
    GHashTable *online;
    bool force;
} Cancel;

static bool
cancel(UpdateState *state, int64_t now_s, gconstpointer data, GError **error)
{
    const Cancel *request = data;
    bool is_online = g_hash_table_contains(request->online, update_state_node(state));

    return update_state_cancel(state, request->force, is_online, now_s, error);
}

bool
update_cancel(Ops *ops, bool force, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GHashTable) online = cfs != NULL ? cfs_online_nodes(cfs) : NULL;

    return cfs != NULL && change(cfs, cancel, &(Cancel){ online, force }, error);
}

static bool
resume(UpdateState *state, int64_t now_s, gconstpointer options, GError **error)
{
    return update_state_resume(state, options, now_s, error);
}

bool
update_resume(Ops *ops, const UpdateResume *options, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    return cfs != NULL && refuse_shutdown(error) && change(cfs, resume, options, error);
}

static bool
interrupt(UpdateState *state, int64_t now_s, gconstpointer data, GError **error)
{
    return update_state_interrupt(state, now_s, error);
}

bool
update_interrupt(CfsClient *cfs)
{
    return change(cfs, interrupt, NULL, NULL);
}
