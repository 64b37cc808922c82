#include "monitor/doctor_shutdown.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/config/file.h"
#include "ops/shutdown/core/state.h"

static void
check_vm(Doctor *doctor, const char *node, const ShutdownVm *vm)
{
    uint32_t vmid = vm->vmid;
    CfsClient *cfs = doctor->cluster->cfs;

    if (vm->state != SHUTDOWN_VM_FAILED) {
        return;
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);
    g_autoptr(GPtrArray) runs = file != NULL ? cfs_runs(cfs, vmid, NULL) : NULL;
    if (runs != NULL && runs->len == 0) {
        JsonObject *row =
            finding_add(doctor, WARNING, "shutdown",
                        "Read the cause in 'pvecm shutdown-status', fix it, and start the VM.",
                        "VM %u did not start after the cluster shutdown", vmid);

        json_object_set_string_member(row, "node", node);
        json_object_set_int_member(row, "vmid", vmid);
    }
}

void
doctor_check_shutdown(Doctor *doctor)
{
    bool is_unfinished = false;

    for (guint i = 0; i < doctor->cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(doctor->cluster->nodes, MonitorNode, i);
        g_autofree char *text = node->online ? cfs_status_get(doctor->cluster->cfs, node->name,
                                                              SHUTDOWN_REPORT_KEY, NULL)
                                             : NULL;
        g_autoptr(ShutdownReport) report = shutdown_report_parse(text);

        if (report == NULL) {
            continue;
        }
        is_unfinished = is_unfinished || report->phase != SHUTDOWN_DONE;
        for (guint n = 0; n < report->vms->len; n++) {
            check_vm(doctor, node->name, report->vms->pdata[n]);
        }
    }
    if (is_unfinished) {
        finding_add(doctor, WARNING, "shutdown",
                    "See 'pvecm shutdown-status' for what it waits for.",
                    "A cluster shutdown, or the startup after it, is in progress");
    }
}
