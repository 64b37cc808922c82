#include "ops/update/baseline.h"
#include <string.h>
#include "base/node_condition.h"
#include "guest/config/file.h"
#include "guest/device/resources.h"
#include "ops/ha/files.h"
#include "ops/update/core/findings.h"
#include "ops/update/request.h"
#include "storage/config/state.h"
#include "sys/wait.h"

enum { HOST_CHECKS_WAIT_MS = 25000, POLL_MS = 500 };

static bool
has_all_host_checks(CfsClient *cfs)
{
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, NULL);

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        g_autofree char *state = cfs_status_get(cfs, nodes->pdata[i], NODE_HOST_CHECKS_KEY, NULL);

        if (state == NULL && g_hash_table_contains(online, nodes->pdata[i])) {
            return false;
        }
    }
    return true;
}

/* After a restart, a node reports its old findings a few seconds late. They would count as new. */
static void
wait_for_host_checks(Ops *ops)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    QWait wait = q_wait_begin(HOST_CHECKS_WAIT_MS, POLL_MS);

    while (cfs != NULL && !has_all_host_checks(cfs) && q_wait_pause(&wait, NULL)) {
    }
}

static JsonArray *
read_findings(Ops *ops, GError **error)
{
    wait_for_host_checks(ops);
    g_autoptr(JsonNode) result = ops_check_quorum(ops, error)
                                     ? update_get(ops, ops->node, NULL, error, "/cluster/doctor")
                                     : NULL;

    return result != NULL ? json_array_ref(q_json_array(json_node_get_object(result), "findings"))
                          : NULL;
}

/* ------------------------------------------------------------------ VMs that can run here */

/* How to treat the missing resources that a VM's hook script may create. */
typedef struct {
    JsonObject *lacked; /* (nullable): VM ID -> set of those that were missing before the update */
    bool is_recording;  /* fills @lacked */
    bool before_hooks;  /* the VMs have yet to start */
} HookRule;

static void
remove_lacked(GPtrArray *obstacles, uint32_t vmid, const HookRule *rule)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);

    for (guint i = obstacles->len; rule->lacked != NULL && i-- > 0;) {
        const char *resource = ((const GuestObstacle *)obstacles->pdata[i])->hook_resource;

        if (resource != NULL && rule->is_recording) {
            if (!json_object_has_member(rule->lacked, id)) {
                json_object_set_object_member(rule->lacked, id, json_object_new());
            }
            json_object_set_boolean_member(q_json_object(rule->lacked, id), resource, TRUE);
        }
        JsonObject *lacked = q_json_object(rule->lacked, id);
        if (resource != NULL && lacked != NULL && json_object_has_member(lacked, resource)) {
            g_ptr_array_remove_index(obstacles, i);
        }
    }
}

static bool
may_all_come_from_hook(const GPtrArray *obstacles)
{
    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (guest_obstacle_blocks(obstacle) && obstacle->hook_resource == NULL) {
            return false;
        }
    }
    return true;
}

/* The doctor reports a VM only when no node is left for it, and one update takes away one node.
 * @states: (nullable): of the storages of @node.
 * Returns: (transfer full) (nullable) */
static char *
find_obstacle(const GuestFile *file, const GuestNode *node, JsonObject *states,
              const HookRule *rule)
{
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
    g_autoptr(GPtrArray) storages = guest_needs_storages(needs, false);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_host(needs, node, false);

    for (guint i = 0; i < storages->len; i++) {
        const char *id = storages->pdata[i];

        if (states == NULL || !json_object_has_member(states, id)
            || !storage_state_check(states, node->name, id, NULL)) {
            return g_strdup_printf("storage '%s' is not active", id);
        }
    }
    remove_lacked(obstacles, file->vmid, rule);
    g_autofree char *text = guest_obstacles_text(obstacles, true);
    if (text == NULL || !may_all_come_from_hook(obstacles)) {
        return g_steal_pointer(&text);
    }
    return rule->before_hooks
               ? NULL
               : g_strdup_printf("%s. If the VM's hook script creates that, resume the "
                                 "update with '--accept 1' once it has stopped",
                                 text);
}

static bool
add_obstacles(CfsClient *cfs, const char *home, const GuestNode *node, const HookRule *rule,
              GHashTable *obstacles, GError **error)
{
    g_autoptr(GArray) vmids = guest_list(cfs, home, error);
    g_autoptr(JsonObject) states = storage_states_read(cfs, node->name);

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(GuestFile) file =
            guest_file_read(cfs, home, g_array_index(vmids, uint32_t, i), &cause);

        if (file != NULL) {
            g_hash_table_insert(obstacles, GUINT_TO_POINTER(file->vmid),
                                find_obstacle(file, node, states, rule));
        } else if (!g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            return q_propagate_error(error, &cause);
        }
    }
    return vmids != NULL;
}

/* Returns: (transfer full): for each VM ID, why the VM cannot run on this node, or NULL */
static GHashTable *
read_obstacles(Ops *ops, const HookRule *rule, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(ops->cfs, error);

    if (set == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) nodes = guest_nodes_read(ops->cfs, set, NULL);
    g_autoptr(GHashTable) obstacles = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    const GuestNode *own = NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const GuestNode *node = nodes->pdata[i];

        own = strcmp(node->name, ops->node) == 0 ? node : own;
    }
    if (own == NULL || own->facts.cpus == 0) {
        q_set_error(error, Q_ERROR_CONFLICT, "quorate-schedd of %s has not reported its devices",
                    ops->node);
        return NULL;
    }
    for (guint i = 0; i < nodes->len; i++) {
        const GuestNode *home = nodes->pdata[i];

        if (!add_obstacles(ops->cfs, home->name, own, rule, obstacles, error)) {
            return NULL;
        }
    }
    return g_steal_pointer(&obstacles);
}

static void
add_if_fit(gpointer vmid, gpointer obstacle, gpointer vms)
{
    if (obstacle == NULL) {
        json_array_add_int_element(vms, GPOINTER_TO_UINT(vmid));
    }
}

static bool
check_vms(Ops *ops, JsonArray *vms, const HookRule *rule, GError **error)
{
    g_autoptr(GHashTable) obstacles = read_obstacles(ops, rule, error);

    for (guint i = 0; obstacles != NULL && vms != NULL && i < json_array_get_length(vms); i++) {
        guint vmid = (guint)q_json_int_at(vms, i);
        const char *why = g_hash_table_lookup(obstacles, GUINT_TO_POINTER(vmid));

        if (why != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT, "VM %u can no longer run on %s: %s", vmid,
                               ops->node, why);
        }
    }
    return obstacles != NULL;
}

/* ------------------------------------------------------------------ the baseline */

JsonObject *
update_baseline_record(Ops *ops, GError **error)
{
    g_autoptr(JsonArray) findings = read_findings(ops, error);
    g_autoptr(JsonObject) lacked = json_object_new();
    const HookRule rule = { lacked, .is_recording = true };
    g_autoptr(GHashTable) obstacles = findings != NULL ? read_obstacles(ops, &rule, error) : NULL;

    if (obstacles == NULL) {
        return NULL;
    }
    JsonObject *baseline = json_object_new();
    JsonArray *vms = json_array_new();

    g_hash_table_foreach(obstacles, add_if_fit, vms);
    json_object_set_object_member(baseline, "findings", update_findings_count(findings));
    json_object_set_array_member(baseline, "vms", vms);
    json_object_set_object_member(baseline, "left-to-hooks", g_steal_pointer(&lacked));
    return baseline;
}

bool
update_baseline_check(Ops *ops, JsonObject *baseline, bool in_maintenance, GError **error)
{
    JsonObject *counts = baseline != NULL ? q_json_object(baseline, "findings") : NULL;
    g_autoptr(JsonArray) findings = read_findings(ops, error);

    if (findings == NULL) {
        return false;
    }
    g_autoptr(JsonObject) before =
        counts != NULL ? json_object_ref(counts) : update_findings_count(findings);
    g_autofree char *found = update_findings_new(findings, before, in_maintenance);

    if (found != NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "new findings of pvecm doctor: %s", found);
    }
    if (baseline == NULL) {
        return true;
    }
    const HookRule rule = { q_json_object(baseline, "left-to-hooks"),
                            .before_hooks = in_maintenance };
    return check_vms(ops, q_json_array(baseline, "vms"), &rule, error);
}
