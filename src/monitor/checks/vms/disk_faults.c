#include "guest/node/paused.h"
#include "guest/node/steward.h"
#include "guest/qemu/frozen.h"
#include "monitor/checks/table.h"

static void
add_pause(Survey *survey, const char *node, const GuestPause *pause)
{
    bool is_corrupt = pause->is_final && pause->corrupt != nullptr;
    const DiskFault *fault = is_corrupt ? nullptr : pause->fault;

    FOUND(survey,
          is_corrupt                              ? FINDING_VM_PAUSED_CORRUPT
          : fault != nullptr                      ? FINDING_VM_PAUSED_FOR_FAULT
          : g_str_equal(pause->state, "io-error") ? FINDING_VM_PAUSED_FOR_IO
          : g_str_equal(pause->state, "sigstop")  ? FINDING_VM_PAUSED_BY_SIGNAL
                                                  : FINDING_VM_PAUSED,
          .vmid = pause->vmid, .node = node, .reason = pause->cause,
          .drive = is_corrupt ? pause->corrupt : nullptr, .name = fault ? fault->field : nullptr,
          .remedy = fault != nullptr ? fault->remedy : nullptr);
}

/* Those that are not reported with @pauses. Other nodes that have tried the VM repeat its fault. */
static void
add_disk_faults(Survey *survey, const char *node, const char *status, const GPtrArray *pauses)
{
    g_autoptr(JsonObject) value = q_json_parse_object(status, -1, nullptr);
    g_autoptr(GPtrArray) faults = disk_faults_parse(value);

    for (guint i = 0; i < faults->len; i++) {
        const DiskFault *fault = faults->pdata[i];
        const GuestPause *pause = guest_pauses_find(pauses, fault->vmid);

        if (fault->is_home && fault->blocks != 0 && !g_str_equal(fault->kind, DISK_FAULT_CORRUPT)
            && (pause == nullptr || pause->fault == nullptr
                || !g_str_equal(pause->fault->kind, fault->kind))) {
            FOUND(survey,
                  fault->blocks & DISK_USE_START ? FINDING_DISK_FAULT_AT_START : FINDING_DISK_FAULT,
                  .vmid = fault->vmid, .node = node, .cause = fault->kind, .drive = fault->drive,
                  .reason = fault->text, .remedy = fault->remedy);
        }
    }
}

void
check_disk_faults(Survey *survey)
{
    MONITOR_EACH_NODE (survey->cluster, node) {
        g_autofree char *status =
            node->online ? cfs_status_get(survey->cfs, node->name, GUEST_HALTED_KEY, nullptr)
                         : nullptr;
        g_autoptr(GPtrArray) pauses = guest_pauses_parse(status);

        if (status != nullptr) {
            add_disk_faults(survey, node->name, status, pauses);
        }
        for (guint i = 0; i < pauses->len; i++) {
            const GuestPause *pause = pauses->pdata[i];

            if (pause->is_fault) {
                add_pause(survey, node->name, pause);
            }
            if (pause->corrupt != nullptr) {
                FOUND(survey, FINDING_DISK_CORRUPT, .vmid = pause->vmid, .node = node->name,
                      .drive = pause->corrupt);
            }
            if (pause->is_by_ha && !g_str_equal(node->name, survey->node)) {
                FOUND(survey, FINDING_VM_SUSPENDED, .vmid = pause->vmid, .node = node->name);
            }
        }
    }
}

/* This node's note is current even if its LRM publishes nothing. */
void
check_suspended(Survey *survey)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();

    for (guint i = 0; i < note->vms->len; i++) {
        uint32_t vmid = ha_sid_vmid(((const HaSuspended *)note->vms->pdata[i])->sid);

        if (guest_frozen_find(note, vmid) != nullptr) {
            FOUND(survey, FINDING_VM_SUSPENDED, .vmid = vmid, .node = survey->node);
        }
    }
}
