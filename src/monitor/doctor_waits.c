#include "monitor/doctor_waits.h"
#include "guest/node/paused.h"
#include "guest/qemu/frozen.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"
#include "ha/core/insight/world_view.h"
#include "ha/core/model/order.h"
#include "ha/crm_socket.h"
#include "notify/store.h"
#include "view/samples.h"

enum { EXPLAINED_MAX = 200 }; /* each one costs a placement */

static void
add_finding(Doctor *doctor, const HaService *service, JsonObject *wait)
{
    uint32_t vmid = ha_sid_vmid(service->sid);
    g_autofree char *advice = wait != NULL ? ha_wait_advice(wait) : NULL;
    g_autofree char *detail =
        wait != NULL ? g_strconcat(": ", q_json_string(wait, "text", ""), NULL) : g_strdup("");
    JsonObject *row;

    if (advice == NULL) {
        advice = g_strdup_printf("For details, run: ha-manager explain %s", service->sid);
    }
    if (service->state == HA_STATE_ERROR) {
        row = finding_add(doctor, FAULT, "ha-error", advice, "VM %u is in HA state error", vmid);
    } else if (service->state == HA_STATE_RECOVERY || !q_json_bool(wait, "automatic", true)) {
        row = finding_add(doctor, FAULT, "ha-held", advice, "The recovery of VM %u is blocked%s",
                          vmid, detail);
    } else if (service->state == HA_STATE_FREEZE
               && g_str_equal(q_json_string(wait, "reason", ""),
                              ha_wait_row(HA_WAIT_LRM_STOPPED)->id)) {
        row = finding_add(doctor, WARNING, "ha-waiting", advice, "HA would not restart VM %u%s",
                          vmid, detail);
    } else if (service->running && service->maintenance_node != NULL) {
        row = finding_add(doctor, WARNING, "ha-waiting", advice, "VM %u has not left node '%s'%s",
                          vmid, service->node, detail);
    } else {
        row = finding_add(doctor, WARNING, "ha-waiting", advice, "VM %u is not running%s", vmid,
                          detail);
    }
    json_object_set_string_member(row, "node", service->node);
    json_object_set_int_member(row, "vmid", vmid);
    /* Each failover of the master has a few seconds without one, and needs no command. */
    if (wait != NULL
        && !g_str_equal(q_json_string(wait, "reason", ""), ha_wait_row(HA_WAIT_NO_MASTER)->id)) {
        q_json_set_optional(row, "command", q_json_string(wait, "command", NULL));
    }
}

/* A start or a failover that is under way is no finding, and the lack of quorum is another one. */
static bool
is_reported(JsonObject *wait)
{
    static const HaWaitReason passing[] = { HA_WAIT_QUORUM, HA_WAIT_MASTER_LEASE, HA_WAIT_CRM,
                                            HA_WAIT_LRM,    HA_WAIT_FENCE,        HA_WAIT_ORDER };

    for (size_t i = 0; wait != NULL && i < G_N_ELEMENTS(passing); i++) {
        if (g_str_equal(q_json_string(wait, "reason", ""), ha_wait_row(passing[i])->id)) {
            return false;
        }
    }
    return wait != NULL;
}

static void
check_services(Doctor *doctor, const HaStatus *status, HaView *view)
{
    const HaExplainFacts facts = { .node = cfs_client_node(doctor->cluster->cfs) };
    g_autofree const HaService **services = q_sorted_values(status->services);
    int explained = 0;

    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *service = services[i];
        g_autoptr(JsonObject) wait = view != NULL && explained < EXPLAINED_MAX
                                         ? ha_explain_wait(view, service->sid, &facts)
                                         : NULL;

        explained += wait != NULL;
        if (wait == NULL && service->state == HA_STATE_ERROR) {
            wait = ha_wait_new(HA_WAIT_ERROR, service->sid, NULL, "");
        }
        if (service->state == HA_STATE_ERROR || service->state == HA_STATE_RECOVERY
            || is_reported(wait)) {
            add_finding(doctor, service, wait);
        }
    }
}

/* HA ignores the failed checks of a guest that has no agent (ha/health.c). */
static void
check_agent_probes(Doctor *doctor, const HaWorld *world)
{
    for (guint i = 0; world->quorate && i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];
        g_autofree char *sid = g_strdup_printf("vm:%u", vm->vmid);
        const HaConfig *config = ha_world_config(world, sid);
        const HaProbe *probe = config != NULL ? config->probe : NULL;

        if (probe == NULL || probe->type != HA_PROBE_AGENT || config->state != HA_REQUEST_STARTED
            || !g_str_equal(vm->status, "running") || vm->halt != NULL || vm->lock != NULL
            || vm->values[VIEW_UPTIME] <= probe->grace_s + probe->interval_s + probe->timeout_s
            || ha_order_is_up(world, config)) {
            continue;
        }
        g_autofree char *remedy = g_strdup_printf(
            "Unless the guest is rebooting, install qemu-guest-agent in it, and start the VM with "
            "the option 'agent'. Or remove the probe: ha-manager set %s --delete probe",
            sid);
        JsonObject *row = finding_add(
            doctor, WARNING, "ha-probe", remedy,
            "HA may not notice if VM %u hangs: no guest agent has responded to its probe",
            vm->vmid);
        json_object_set_int_member(row, "vmid", vm->vmid);
    }
}

static void
add_suspended(Doctor *doctor, const char *node, uint32_t vmid)
{
    JsonObject *row = finding_add(
        doctor, FAULT, "vm-suspended",
        "Restore the node's quorum. The VM then resumes, unless it has restarted on another node.",
        "VM %u is suspended on node '%s', which has lost its HA lease", vmid, node);

    json_object_set_string_member(row, "node", node);
    json_object_set_int_member(row, "vmid", vmid);
}

/* This node's note is current even if its LRM publishes nothing. */
static void
check_suspended(Doctor *doctor)
{
    const MonitorCluster *cluster = doctor->cluster;
    const char *own = cfs_client_node(cluster->cfs);
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();

    for (guint i = 0; i < note->vms->len; i++) {
        uint32_t vmid = ha_sid_vmid(((const HaSuspended *)note->vms->pdata[i])->sid);

        if (guest_frozen_find(note, vmid) != NULL) {
            add_suspended(doctor, own, vmid);
        }
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autoptr(GPtrArray) pauses = node->online && !g_str_equal(node->name, own)
                                          ? guest_pauses_read(cluster->cfs, node->name)
                                          : NULL;

        for (guint k = 0; pauses != NULL && k < pauses->len; k++) {
            const GuestPause *pause = pauses->pdata[k];

            if (pause->is_by_ha) {
                add_suspended(doctor, node->name, pause->vmid);
            }
        }
    }
}

void
doctor_check_waits(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    HaTiming timing;

    check_suspended(doctor);
    if (!doctor->uses_ha) {
        return;
    }
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);
    if (world != NULL && world->error == NULL) {
        g_autoptr(HaView) view = ha_view_new(world, &timing, cfs_client_node(cfs));

        check_services(doctor, world->status, view);
        check_agent_probes(doctor, world);
        return;
    }
    /* Without this node's CRM, only the states are known. */
    g_autofree char *text = notify_store_read(cfs, "ha/manager_status", NULL, NULL);
    g_autoptr(HaStatus) status = ha_status_parse(text, NULL);
    if (status != NULL) {
        check_services(doctor, status, NULL);
    }
}
