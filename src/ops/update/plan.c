#include "ops/update/plan.h"
#include <string.h>
#include "cfs/client/conditions.h"
#include "ha/core/placement/planned_move.h"
#include "ops/ha/files.h"
#include "ops/shutdown/plan.h"
#include "ops/update/request.h"
#include "ops/update/vms.h"
#include "ops/vm/obstacles.h"

typedef struct {
    Ops *ops;
    const char *node;
    JsonArray *resources; /* "mem" of a node grows with each VM that is planned for it */
    JsonObject *prediction;
    HaStatus *ha;
} Planner;

static JsonObject *
node_row(const Planner *planner, const char *node)
{
    g_autofree char *id = g_strconcat("node/", node, NULL);

    return update_find_row(planner->resources, "id", id);
}

static int64_t
free_bytes(const Planner *planner, const char *node)
{
    JsonObject *row = node_row(planner, node);

    return row != NULL ? q_json_int(row, "maxmem", 0) - q_json_int(row, "mem", 0) : 0;
}

static void
assign(const Planner *planner, JsonObject *vm, const char *target)
{
    JsonObject *row = node_row(planner, target);

    json_object_set_string_member(vm, "target", target);
    if (row != NULL) {
        json_object_set_int_member(row, "mem",
                                   q_json_int(row, "mem", 0) + q_json_int(vm, "memory", 0));
    }
}

static void
add_reason(GString *reasons, const char *node, const char *reason)
{
    g_string_append_printf(reasons, "%s%s: %s", reasons->len > 0 ? "; " : "", node, reason);
}

static void
set_reasons(JsonObject *vm, const GString *reasons)
{
    json_object_set_string_member(vm, "reason",
                                  reasons->len > 0 ? reasons->str : "there is no other node");
}

/* Returns: (transfer full): the nodes that the VM can migrate to; the others go to @reasons */
static JsonArray *
allowed_nodes(const Planner *planner, JsonObject *vm, GString *reasons, GError **error)
{
    g_autoptr(JsonNode) response =
        update_get(planner->ops, planner->node, NULL, error, "/nodes/%s/qemu/%u/migrate",
                   planner->node, (uint32_t)q_json_int(vm, "vmid", 0));

    if (response == NULL) {
        return NULL;
    }
    JsonObject *refused = q_json_object(json_node_get_object(response), "not_allowed_nodes");
    g_autoptr(GList) names = refused != NULL ? json_object_get_members(refused) : NULL;
    for (const GList *name = names; name != NULL; name = name->next) {
        JsonArray *texts = q_json_array(q_json_object(refused, name->data), "reasons");

        add_reason(reasons, name->data,
                   texts != NULL && json_array_get_length(texts) > 0
                       ? json_array_get_string_element(texts, 0)
                       : "the VM cannot migrate there");
    }
    JsonArray *allowed = q_json_array(json_node_get_object(response), "allowed_nodes");
    return allowed != NULL ? json_array_ref(allowed) : json_array_new();
}

/* Returns: (transfer full) (nullable): why @node does not take a VM that could migrate there */
static char *
refusal(const Planner *planner, const char *node, int64_t memory_bytes)
{
    g_autoptr(GPtrArray) conditions = cfs_conditions_read(planner->ops->cfs, node);
    HaMoveFacts facts = { .needed_bytes = (double)memory_bytes,
                          .free_bytes = (double)free_bytes(planner, node),
                          .may_overcommit = true };
    char *why = NULL;

    if (g_hash_table_contains(planner->ha->requests, node)) {
        return g_strdup("the node is in maintenance");
    }
    if (node_conditions_find(conditions, NODE_CANNOT_WRITE, NULL) != NULL) {
        return g_strdup("the node cannot write to its system disk");
    }
    ha_move_judge(&facts, &why);
    return why;
}

static bool
place_unmanaged(const Planner *planner, JsonObject *vm, GError **error)
{
    g_autoptr(GString) reasons = g_string_new(NULL);
    g_autoptr(JsonArray) allowed = allowed_nodes(planner, vm, reasons, error);
    const char *best = NULL;

    if (allowed == NULL) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(allowed); i++) {
        const char *node = json_array_get_string_element(allowed, i);
        g_autofree char *why = refusal(planner, node, q_json_int(vm, "memory", 0));

        if (why != NULL) {
            add_reason(reasons, node, why);
        } else if (best == NULL || free_bytes(planner, node) > free_bytes(planner, best)) {
            best = node;
        }
    }
    if (best != NULL) {
        assign(planner, vm, best);
    } else {
        set_reasons(vm, reasons);
    }
    return true;
}

static bool
place_managed(const Planner *planner, JsonObject *vm, GError **error)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", (uint32_t)q_json_int(vm, "vmid", 0));
    JsonObject *move = update_find_row(q_json_array(planner->prediction, "moves"), "sid", sid);
    JsonObject *stays = update_find_row(q_json_array(planner->prediction, "staying"), "sid", sid);
    JsonArray *verdicts = stays != NULL ? q_json_array(stays, "nodes") : NULL;
    g_autoptr(GString) reasons = g_string_new(NULL);

    for (guint i = 0; verdicts != NULL && i < json_array_get_length(verdicts); i++) {
        JsonObject *verdict = json_array_get_object_element(verdicts, i);

        add_reason(reasons, q_json_string(verdict, "node", ""), q_json_string(verdict, "text", ""));
        if (strcmp(q_json_string(verdict, "verdict", ""), "capacity") == 0) {
            json_object_set_int_member(vm, "lacks-memory", 1);
        }
    }
    if (stays != NULL) {
        set_reasons(vm, reasons);
        return true;
    }
    if (move == NULL) {
        move = update_find_row(q_json_array(planner->prediction, "pending"), "sid", sid);
    }
    if (move == NULL || strcmp(q_json_string(move, "action", ""), "migrate") != 0) {
        json_object_set_string_member(vm, "reason",
                                      "HA would not migrate it live: see ha-manager explain");
        return true;
    }
    /* HA does not predict what only the running VM shows, such as its CPU. */
    g_autoptr(JsonArray) allowed = allowed_nodes(planner, vm, reasons, error);
    if (allowed != NULL && json_array_get_length(allowed) == 0
        && json_array_get_length(q_json_array(planner->prediction, "moves")) <= 1) {
        set_reasons(vm, reasons); /* with more moves, HA may first make room for it */
    } else if (allowed != NULL) {
        assign(planner, vm, q_json_string(move, "to", ""));
    }
    return allowed != NULL;
}

/* A lock may begin or end while the VM is checked, so it is read before and after. */
static bool
place(const Planner *planner, JsonObject *vm, GError **error)
{
    uint32_t vmid = (uint32_t)q_json_int(vm, "vmid", 0);
    g_autofree char *lock = update_vm_lock(planner->ops, vmid);

    if (lock == NULL) {
        if (!(q_json_bool(vm, "ha", false) ? place_managed : place_unmanaged)(planner, vm, error)) {
            return false;
        }
        lock = json_object_has_member(vm, "reason") ? update_vm_lock(planner->ops, vmid) : NULL;
    }
    if (lock == NULL) {
        g_autofree char *why = json_object_has_member(vm, "reason")
                                   ? vm_why_no_restart(planner->ops->cfs, planner->node, vmid)
                                   : NULL;

        q_json_set_optional(vm, "cannot-start", why);
        return true;
    }
    g_autofree char *stale =
        update_vm_is_busy(planner->ops, vmid) ? NULL : update_vm_lock(planner->ops, vmid);
    g_autofree char *reason =
        stale != NULL ? g_strdup_printf("it is locked (%s) without a task: see qm unlock", stale)
                      : NULL;

    json_object_set_string_member(vm, "lock", lock);
    json_object_remove_member(vm, "reason");
    q_json_set_optional(vm, "reason", reason);
    return true;
}

static gint
largest_first(gconstpointer a, gconstpointer b)
{
    JsonObject *x = *(JsonObject *const *)a, *y = *(JsonObject *const *)b;
    int64_t more = q_json_int(y, "memory", 0) - q_json_int(x, "memory", 0);

    if (more == 0) {
        more = q_json_int(x, "vmid", 0) - q_json_int(y, "vmid", 0);
    }
    return (more > 0) - (more < 0);
}

/* The node itself is asked: the cluster's list of resources lags by seconds. */
static JsonArray *
running_vms(const Planner *planner, GError **error)
{
    g_autoptr(JsonArray) rows =
        update_get_rows(planner->ops, planner->node, error, "/nodes/%s/qemu", planner->node);
    g_autoptr(GPtrArray) vms = g_ptr_array_new();

    if (rows == NULL) {
        return NULL;
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *sid = g_strdup_printf("vm:%u", (uint32_t)q_json_int(row, "vmid", 0));

        if (strcmp(q_json_string(row, "status", ""), "stopped") != 0) {
            JsonObject *vm = q_json_with_int("vmid", q_json_int(row, "vmid", 0));

            json_object_set_string_member(vm, "name", q_json_string(row, "name", ""));
            json_object_set_int_member(vm, "memory", q_json_int(row, "maxmem", 0));
            json_object_set_int_member(vm, "ha", ha_status_service(planner->ha, sid) != NULL);
            g_ptr_array_add(vms, vm);
        }
    }
    g_ptr_array_sort(vms, largest_first);
    JsonArray *plan = json_array_new();
    for (guint i = 0; i < vms->len; i++) {
        json_array_add_object_element(plan, vms->pdata[i]);
    }
    return plan;
}

/* The cluster's list lags by seconds, and has no figures of a node that has just come up. */
static void
refresh_memory(Ops *ops, JsonArray *resources)
{
    for (guint i = 0; i < json_array_get_length(resources); i++) {
        JsonObject *row = json_array_get_object_element(resources, i);
        const char *node = q_json_string(row, "node", "");

        if (strcmp(q_json_string(row, "type", ""), "node") != 0
            || strcmp(q_json_string(row, "status", ""), "offline") == 0) {
            continue;
        }
        g_autoptr(JsonNode) status = update_get(ops, node, NULL, NULL, "/nodes/%s/status", node);
        JsonObject *memory =
            status != NULL ? q_json_object(json_node_get_object(status), "memory") : NULL;

        if (memory != NULL) {
            json_object_set_int_member(row, "maxmem", q_json_int(memory, "total", 0));
            json_object_set_int_member(row, "mem", q_json_int(memory, "used", 0));
        }
    }
}

/* Returns: (transfer full): @plan with the VMs that cannot migrate last, in reverse start order */
static JsonArray *
order_shutdowns(CfsClient *cfs, JsonArray *plan)
{
    g_autoptr(GArray) vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    JsonArray *ordered = json_array_new();

    for (guint i = 0; i < json_array_get_length(plan); i++) {
        JsonObject *vm = json_array_get_object_element(plan, i);

        if (json_object_has_member(vm, "reason")) {
            uint32_t vmid = (uint32_t)q_json_int(vm, "vmid", 0);

            g_array_append_val(vmids, vmid);
        }
    }
    g_autoptr(GPtrArray) stops = shutdown_plan_order(cfs, vmids);
    for (guint i = 0; i < json_array_get_length(plan); i++) {
        JsonObject *vm = json_array_get_object_element(plan, i);

        if (shutdown_vm_find(stops, (uint32_t)q_json_int(vm, "vmid", 0)) == NULL) {
            json_array_add_object_element(ordered, json_object_ref(vm));
        }
    }
    for (guint i = 0; i < stops->len; i++) {
        const ShutdownVm *vm = stops->pdata[i];

        json_array_add_object_element(ordered, json_object_ref(update_find_vm(plan, vm->vmid)));
    }
    return ordered;
}

JsonArray *
evacuation_plan(Ops *ops, const char *node, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(JsonArray) resources =
        cfs != NULL ? update_get_rows(ops, ops->node, error, "/cluster/resources") : NULL;
    g_autoptr(JsonObject) prediction =
        resources != NULL ? update_what_if(ops, "maintenance", node, error) : NULL;

    if (prediction == NULL) {
        return NULL;
    }
    refresh_memory(ops, resources);
    g_autoptr(HaStatus) ha = ha_status_read(cfs);
    Planner planner = { ops, node, resources, prediction, ha };
    g_autoptr(JsonArray) plan = running_vms(&planner, error);

    /* HA chooses its targets itself, so the other VMs get the memory that it leaves. */
    for (int managed = 1; plan != NULL && managed >= 0; managed--) {
        for (guint i = 0; i < json_array_get_length(plan); i++) {
            JsonObject *vm = json_array_get_object_element(plan, i);

            if (q_json_int(vm, "ha", 0) == managed && !place(&planner, vm, error)) {
                q_prefix_error(error, "VM %u: ", (uint32_t)q_json_int(vm, "vmid", 0));
                return NULL;
            }
        }
    }
    return plan != NULL ? order_shutdowns(cfs, plan) : NULL;
}

bool
evacuation_check_plan(JsonArray *plan, const char *node, bool allow_shutdown, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(plan); i++) {
        JsonObject *vm = json_array_get_object_element(plan, i);

        if (allow_shutdown && json_object_has_member(vm, "cannot-start")) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "VM %u cannot leave %s, and would not start again after a shutdown: "
                               "%s. Remove that cause, or shut the VM down yourself",
                               (uint32_t)q_json_int(vm, "vmid", 0), node,
                               q_json_string(vm, "cannot-start", ""));
        }
        if (json_object_has_member(vm, "reason")
            && (!allow_shutdown || json_object_has_member(vm, "lock"))) {
            g_string_append_printf(text, "VM %u cannot leave %s (%s). ",
                                   (uint32_t)q_json_int(vm, "vmid", 0), node,
                                   q_json_string(vm, "reason", ""));
        }
    }
    return text->len == 0
           || q_set_error(error, Q_ERROR_CONFLICT, "%s%s", text->str,
                          allow_shutdown
                              ? "A locked VM is not shut down"
                              : "Remove the cause, shut the VM down, or use --allow-shutdown 1");
}

bool
evacuation_check_quorum(Ops *ops, const char *node, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, NULL, error) : NULL;

    if (nodes == NULL || nodes->len == 1) {
        return nodes != NULL;
    }
    g_autoptr(JsonObject) prediction = update_what_if(ops, "fail", node, error);
    return prediction != NULL
           && (q_json_bool(prediction, "quorate", false)
               || q_set_error(error, Q_ERROR_CONFLICT,
                              "the cluster would lose quorum without %s: bring the offline nodes "
                              "back, or add a witness",
                              node));
}
