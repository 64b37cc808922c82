#include "monitor/planned_work.h"
#include <string.h>
#include "ha/core/model/status.h"
#include "ops/update/core/state.h"
#include "sys/service.h"

static void
check_maintenance(Doctor *doctor, const char *updating)
{
    const MonitorCluster *cluster = doctor->cluster;
    g_autofree char *text = cfs_read(cluster->cfs, "ha/manager_status", NULL, NULL, NULL);
    g_autoptr(HaStatus) status = ha_status_parse(text, NULL);

    for (guint i = 0; status != NULL && i < cluster->nodes->len; i++) {
        const char *node = g_array_index(cluster->nodes, MonitorNode, i).name;

        if (g_hash_table_contains(status->requests, node) && strcmp(node, updating) != 0) {
            g_autofree char *remedy = g_strdup_printf(
                "When the work is done, run: ha-manager crm-command node-maintenance disable %s",
                node);
            JsonObject *row = finding_add(doctor, WARNING, "maintenance", remedy,
                                          "Node '%s' is in maintenance", node);

            json_object_set_string_member(row, "node", node);
        }
    }
}

static void
check_services(Doctor *doctor)
{
    static const char *const services[] = { "quorate-watchdogd", "quorate-netd", "quorate-lrmd",
                                            "quorate-crmd",      "quorate-apid", "quorate-proxyd" };
    const char *node = cfs_client_node(doctor->cluster->cfs);

    for (size_t i = 0; i < G_N_ELEMENTS(services); i++) {
        if (!q_service_running(services[i])) {
            g_autofree char *remedy =
                g_strdup_printf("Check it with: systemctl status %s", services[i]);
            JsonObject *row = finding_add(doctor, WARNING, "service", remedy,
                                          "%s is not running on node '%s'", services[i], node);

            json_object_set_string_member(row, "node", node);
        }
    }
}

void
doctor_check_planned_work(Doctor *doctor)
{
    g_autofree char *text = cfs_read(doctor->cluster->cfs, UPDATE_STATE_PATH, NULL, NULL, NULL);
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    g_autoptr(UpdateState) update = update_state_from_json(object);

    if (update->status == UPDATE_FAILED) {
        JsonObject *row =
            finding_add(doctor, FAULT, "rolling-update",
                        "Fix the cause and run 'pvecm rolling-update-resume', or give up with "
                        "'pvecm rolling-update-cancel'.",
                        "The rolling update has failed on node '%s': %s", update_state_node(update),
                        update->error != NULL ? update->error : "");

        json_object_set_string_member(row, "node", update_state_node(update));
    }
    check_maintenance(doctor, update->status == UPDATE_RUNNING ? update_state_node(update) : "");
    check_services(doctor);
}
