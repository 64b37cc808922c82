#include "monitor/doctor_shutdown.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/config/file.h"

static void
check_vm(Doctor *doctor, const char *node, JsonObject *vm)
{
    uint32_t vmid = (uint32_t)q_json_int(vm, "vmid", 0);
    CfsClient *cfs = doctor->cluster->cfs;

    if (!g_str_equal(q_json_string(vm, "state", ""), "failed")) {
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
        g_autoptr(JsonNode) status =
            node->online ? monitor_status(doctor->cluster, node->name, SHUTDOWN_REPORT_KEY) : NULL;

        if (status == NULL || !JSON_NODE_HOLDS_OBJECT(status)) {
            continue;
        }
        JsonObject *report = json_node_get_object(status);
        JsonArray *vms = q_json_array(report, "vms");
        is_unfinished = is_unfinished || !g_str_equal(q_json_string(report, "phase", ""), "done");
        for (guint n = 0; vms != NULL && n < json_array_get_length(vms); n++) {
            check_vm(doctor, node->name, json_array_get_object_element(vms, n));
        }
    }
    if (is_unfinished) {
        finding_add(doctor, WARNING, "shutdown",
                    "See 'pvecm shutdown-status' for what it waits for.",
                    "A cluster shutdown, or the startup after it, is in progress");
    }
}
