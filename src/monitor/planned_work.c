#include "monitor/planned_work.h"
#include <string.h>
#include "ha/core/model/status.h"
#include "sys/service.h"

/* Returns: the first node of @update that is not done, or "" */
static const char *
current_node(JsonObject *update)
{
    JsonArray *nodes = q_json_array(update, "nodes");

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonNode *row = json_array_get_element(nodes, i);

        if (JSON_NODE_HOLDS_OBJECT(row) && !q_json_bool(json_node_get_object(row), "done", false)) {
            return q_json_string(json_node_get_object(row), "node", "");
        }
    }
    return "";
}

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
    g_autoptr(JsonObject) update = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    const char *state = update != NULL ? q_json_string(update, "state", "") : "";

    if (strcmp(state, "failed") == 0) {
        JsonObject *row =
            finding_add(doctor, FAULT, "rolling-update",
                        "Fix the cause and run 'pvecm rolling-update-resume', or give up with "
                        "'pvecm rolling-update-cancel'.",
                        "The rolling update has failed on node '%s': %s", current_node(update),
                        q_json_string(update, "error", ""));

        json_object_set_string_member(row, "node", current_node(update));
    }
    check_maintenance(doctor, strcmp(state, "running") == 0 ? current_node(update) : "");
    check_services(doctor);
}
