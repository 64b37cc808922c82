#include "ops/shutdown/plan.h"
#include <string.h>
#include "guest/hold.h"
#include "guest/onboot.h"
#include "guest/operation/operation.h"
#include "ha/core/shutdown_mode.h"
#include "ops/ha/files.h"
#include "ops/update/state.h"

enum { DOWN_S = 180, DELAY_MAX_S = 86400 };

static void
put_startup(JsonObject *vm, const GuestSection *section)
{
    g_autoptr(QPropertyString) startup = guest_get_properties(section, "startup", NULL);
    int64_t order = startup != NULL ? q_property_int(startup, "order", -1) : -1;
    int64_t up_s = startup != NULL ? q_property_int(startup, "up", 0) : 0;
    int64_t down_s = startup != NULL ? q_property_int(startup, "down", DOWN_S) : DOWN_S;

    if (order >= 0) {
        json_object_set_int_member(vm, "order", order);
    }
    json_object_set_int_member(vm, "up", MIN(up_s, DELAY_MAX_S));
    json_object_set_int_member(vm, "down", MIN(down_s, DELAY_MAX_S));
}

static void
put_resource(JsonObject *vm, const QSection *resource)
{
    g_auto(GStrv) sids = q_split_list(q_section_get(resource, "depends", ""));
    JsonArray *depends = json_array_new();

    for (char **sid = sids; *sid != NULL; sid++) {
        json_array_add_int_element(depends, g_ascii_strtoll(*sid + strspn(*sid, "vm:"), NULL, 10));
    }
    json_object_set_array_member(vm, "depends", depends);
    json_object_set_int_member(vm, "probe", q_section_get(resource, "probe", NULL) != NULL);
}

static void
add_vm(GPtrArray *vms, CfsClient *cfs, const HaSections *resources, const char *node, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);

    if (file == NULL) {
        return;
    }
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autofree char *name = guest_config_name(guest_config_main(file->config), vmid);
    const QSection *resource = resources != NULL ? ha_find_resource(resources, sid, NULL) : NULL;
    JsonObject *vm = q_json_with_int("vmid", vmid);

    json_object_set_string_member(vm, "name", name);
    json_object_set_string_member(vm, "node", node);
    put_startup(vm, guest_config_main(file->config));
    if (resource != NULL) {
        put_resource(vm, resource);
    }
    g_ptr_array_add(vms, vm);
}

static bool
is_running(const ShutdownCluster *cluster, const CfsRun *run)
{
    if (g_str_equal(run->node, cluster->node)) {
        return guest_running(run->vmid);
    }
    return shutdown_is_online(cluster, run->node) && !run->dead
           && !g_str_has_prefix(run->start_id, GUEST_HOLD_PREFIX);
}

static gint
compare_stop_order(gconstpointer a, gconstpointer b)
{
    int64_t left = shutdown_vm_rank(*(JsonObject *const *)a);
    int64_t right = shutdown_vm_rank(*(JsonObject *const *)b);

    return (left < right) - (left > right);
}

GPtrArray *
shutdown_plan_vms(const ShutdownCluster *cluster)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cluster->cfs, 0, NULL);
    g_autoptr(HaSections) resources = ha_sections_read(cluster->cfs, HA_RESOURCES_FILE, NULL);
    g_autoptr(GArray) busy = operation_vmids();
    GPtrArray *vms = shutdown_vms_new();

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (is_running(cluster, run)) {
            add_vm(vms, cluster->cfs, resources, run->node, run->vmid);
        }
    }
    for (guint i = 0; i < busy->len; i++) { /* down only for a reboot or a backup */
        uint32_t vmid = g_array_index(busy, uint32_t, i);

        if (operation_has_effect(vmid, EFFECT_REBOOT) && shutdown_vm_find(vms, vmid) == NULL) {
            add_vm(vms, cluster->cfs, resources, cluster->node, vmid);
        }
    }
    shutdown_order_rank(vms);
    g_ptr_array_sort(vms, compare_stop_order);
    return vms;
}

GPtrArray *
shutdown_plan_order(CfsClient *cfs, const GArray *vmids)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, NULL);
    GPtrArray *vms = shutdown_vms_new();

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *node = guest_find_node(cfs, vmid, NULL);

        if (node != NULL) {
            add_vm(vms, cfs, resources, node, vmid);
        }
    }
    shutdown_order_rank(vms);
    g_ptr_array_sort(vms, compare_stop_order);
    return vms;
}

UpdateState *
shutdown_plan_reboot(CfsClient *cfs, int64_t since_s)
{
    g_autoptr(UpdateState) state = update_state_read(cfs, NULL);
    bool reboots =
        state != NULL && state->step == UPDATE_STEP_REBOOT
        && (state->status == UPDATE_RUNNING || state->ended_at_s >= since_s);

    return reboots ? g_steal_pointer(&state) : NULL;
}

void
shutdown_plan_add_onboot(const ShutdownCluster *cluster, GPtrArray *vms)
{
    g_autoptr(GArray) vmids = guest_onboot_vmids(cluster->cfs);
    GPtrArray *added = shutdown_vms_new();

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (shutdown_vm_find(vms, vmid) == NULL) {
            add_vm(added, cluster->cfs, NULL, cluster->node, vmid);
        }
    }
    shutdown_order_rank(added);
    g_ptr_array_extend_and_steal(vms, added);
}

/* The power fails again before the last shutdown's nodes and VMs are back. */
static void
inherit(const ShutdownCluster *cluster, JsonObject *nodes, GPtrArray *vms)
{
    g_autoptr(GPtrArray) former = shutdown_vms_new();

    shutdown_vms_add(former, cluster->record);
    for (guint i = 0; i < former->len; i++) {
        const char *node = q_json_string(former->pdata[i], "node", "");
        JsonObject *entry = shutdown_record_node(cluster, node);

        if (shutdown_vm_find(vms, shutdown_vm_id(former->pdata[i])) == NULL) {
            g_ptr_array_add(vms, json_object_ref(former->pdata[i]));
        }
        if (entry != NULL && !json_object_has_member(nodes, node)) {
            json_object_set_object_member(nodes, node, json_object_ref(entry));
        }
    }
}

/* Returns: (transfer full) (nullable): the record's "ha" */
static char *
ha_mode_to_restore(const ShutdownCluster *cluster)
{
    g_autoptr(HaStatus) status = ha_status_read(cluster->cfs);
    g_autofree char *queued = cfs_read_or_empty(cluster->cfs, HA_COMMANDS_FILE, NULL, NULL);
    const char *former = q_json_string(cluster->record, "ha", NULL);

    if ((former != NULL && shutdown_record_is_open(cluster))
        || g_strcmp0(status->disarm_mode, HA_DISARM_SHUTDOWN) == 0) {
        return g_strdup(former != NULL ? former : "armed");
    }
    if (status->disarm_mode == NULL || (queued != NULL && g_str_has_suffix(queued, "arm-ha\n"))) {
        return g_hash_table_size(status->services) > 0 ? g_strdup("armed") : NULL;
    }
    return g_str_equal(status->disarm_state, "disarmed") ? NULL : g_strdup(status->disarm_mode);
}

static bool
is_recorded(const ShutdownCluster *cluster, JsonObject *request)
{
    return g_str_equal(shutdown_id(cluster->record), q_json_string(request, "id", ""))
           || (shutdown_record_is(cluster, "stopping")
               && shutdown_record_node(cluster, cluster->node) != NULL
               && !shutdown_has_rebooted(cluster, cluster->node));
}

bool
shutdown_plan_commit(const ShutdownCluster *cluster, JsonObject *request, GError **error)
{
    static const char disarm[] = "disarm-ha freeze\ndisarm-ha " HA_DISARM_SHUTDOWN "\n";

    if (is_recorded(cluster, request)) {
        return true;
    }
    g_autoptr(JsonObject) record = q_json_with_string("state", "stopping");
    g_autoptr(GPtrArray) vms = shutdown_plan_vms(cluster);
    g_autofree char *ha = ha_mode_to_restore(cluster);
    JsonObject *nodes = json_object_new();

    for (guint i = 0; i < cluster->online->len; i++) {
        const char *node = cluster->online->pdata[i];
        JsonObject *entry = q_json_with_string("boot", q_json_string(cluster->boots, node, ""));

        json_object_set_int_member(entry, "plain", shutdown_is_plain(cluster, node));
        json_object_set_object_member(nodes, node, entry);
    }
    if (shutdown_record_is_open(cluster)) {
        inherit(cluster, nodes, vms);
    }
    json_object_set_object_member(record, "request", json_object_ref(request));
    json_object_set_object_member(record, "nodes", nodes);
    q_json_set_optional(record, "ha", ha);
    shutdown_vms_put(vms, record);
    return shutdown_record_commit(cluster, record, ha != NULL ? disarm : NULL, error);
}
