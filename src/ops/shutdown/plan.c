#include "ops/shutdown/plan.h"
#include <string.h>
#include "base/hold_id.h"
#include "guest/core/restore_lock.h"
#include "guest/node/onboot.h"
#include "guest/operation/operation.h"
#include "guest/qemu/process.h"
#include "ha/core/model/shutdown_mode.h"
#include "ops/ha/files.h"
#include "ops/shutdown/core/order.h"
#include "ops/update/state.h"

enum { DOWN_S = 180, DELAY_MAX_S = 86400 };

static void
put_startup(ShutdownVm *vm, const GuestSection *section)
{
    g_autoptr(QPropertyString) startup = guest_get_properties(section, "startup", NULL);
    int64_t order = startup != NULL ? q_property_int(startup, "order", -1) : -1;
    int64_t up_s = startup != NULL ? q_property_int(startup, "up", 0) : 0;
    int64_t down_s = startup != NULL ? q_property_int(startup, "down", DOWN_S) : DOWN_S;

    vm->order = order >= 0 ? order : SHUTDOWN_UNSET;
    vm->up_s = MIN(up_s, DELAY_MAX_S);
    /* The temporary VM of a rehearsal has nothing to save. */
    bool is_rehearsal = g_strcmp0(guest_get(section, "lock"), GUEST_LOCK_REHEARSAL) == 0;
    vm->down_s = is_rehearsal ? 1 : MIN(down_s, DELAY_MAX_S);
}

static void
put_resource(ShutdownVm *vm, const QSection *resource)
{
    g_auto(GStrv) sids = q_split_list(q_section_get(resource, "depends", ""));

    vm->depends = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    for (char **sid = sids; *sid != NULL; sid++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoll(*sid + strspn(*sid, "vm:"), NULL, 10);

        g_array_append_val(vm->depends, vmid);
    }
    vm->has_probe = q_section_get(resource, "probe", NULL) != NULL;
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
    ShutdownVm *vm = shutdown_vms_create(vms, vmid, name, node);

    put_startup(vm, guest_config_main(file->config));
    if (resource != NULL) {
        put_resource(vm, resource);
    }
}

static bool
is_running(const ShutdownCluster *cluster, const CfsRun *run)
{
    if (g_str_equal(run->node, cluster->view->node)) {
        return guest_running(run->vmid);
    }
    return shutdown_is_online(cluster->view, run->node) && !run->dead
           && !q_is_hold_id(run->start_id);
}

static gint
compare_stop_order(gconstpointer a, gconstpointer b)
{
    int64_t left = (*(ShutdownVm *const *)a)->rank;
    int64_t right = (*(ShutdownVm *const *)b)->rank;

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
            add_vm(vms, cluster->cfs, resources, cluster->view->node, vmid);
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
    bool reboots = state != NULL && state->step == UPDATE_STEP_REBOOT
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
            add_vm(added, cluster->cfs, NULL, cluster->view->node, vmid);
        }
    }
    shutdown_order_rank(added);
    g_ptr_array_extend_and_steal(vms, added);
}

bool
shutdown_plan_commit(const ShutdownCluster *cluster, ShutdownRequest *request, GError **error)
{
    static const char disarm[] = "disarm-ha freeze\ndisarm-ha " HA_DISARM_SHUTDOWN "\n";
    const ShutdownView *view = cluster->view;

    if (shutdown_is_recorded(view, request)) {
        return true;
    }
    g_autoptr(GPtrArray) vms = shutdown_plan_vms(cluster);
    g_autoptr(HaStatus) status = ha_status_read(cluster->cfs);
    g_autofree char *queued = cfs_read_or_empty(cluster->cfs, HA_COMMANDS_FILE, NULL, NULL);
    g_autoptr(GPtrArray) plain = g_ptr_array_new();
    const ShutdownHaFacts ha = {
        .disarm_mode = status->disarm_mode,
        .is_for_shutdown = g_strcmp0(status->disarm_mode, HA_DISARM_SHUTDOWN) == 0,
        .is_disarmed = g_strcmp0(status->disarm_state, "disarmed") == 0,
        .arming_is_queued = queued != NULL && g_str_has_suffix(queued, "arm-ha\n"),
        .has_resources = g_hash_table_size(status->services) > 0,
    };

    for (guint i = 0; i < view->online->len; i++) {
        if (shutdown_is_plain(cluster, view->online->pdata[i])) {
            g_ptr_array_add(plain, view->online->pdata[i]);
        }
    }
    g_autoptr(ShutdownRecord) record = shutdown_record_begin(view, request, vms, plain, &ha);
    return shutdown_record_commit(cluster, record, record->ha != NULL ? disarm : NULL, error);
}
