#include "monitor/doctor_network.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "firewall/foreign_rules.h"
#include "firewall/load.h"
#include "firewall/reach.h"
#include "flows/required.h"
#include "netd/firewall_client.h"
#include "sdn/core/status.h"

/* ------------------------------------------------------------------ our own firewall */

static bool
is_filtering(CfsClient *cfs, const char *node)
{
    g_autoptr(JsonObject) row = netd_firewall_row(cfs, node);

    return row == NULL || strcmp(q_json_string(row, "status", ""), "stopped") != 0
           || q_json_bool(row, "exited", false);
}

/* The files of VMs are left to fw_reach_include_vms(), which loads only those with a probe. */
static FwInputs *
load_inputs(CfsClient *cfs)
{
    g_autoptr(FwInputs) inputs = fw_load_base(cfs, NULL);

    if (inputs == NULL || !fw_load_file(inputs, cfs, FW_CLUSTER_PATH, NULL)) {
        return NULL;
    }
    g_autoptr(GPtrArray) files = cfs_list(cfs, "sdn/firewall", NULL);
    for (guint i = 0; files != NULL && i < files->len; i++) {
        g_autofree char *path =
            g_strconcat("sdn/firewall/", ((const CfsEntry *)files->pdata[i])->name, NULL);

        if (fw_path_parse(path, NULL, NULL) && !fw_load_file(inputs, cfs, path, NULL)) {
            return NULL;
        }
    }
    return g_steal_pointer(&inputs);
}

/* A storage may work without one of its ports, and has a check of its own. */
static void
report_blocked(Doctor *doctor, const FwBlockedFlow *blocked)
{
    bool is_warning = blocked->kind == FLOW_STORAGE || blocked->kind == FLOW_NAME_SERVER;
    JsonObject *row =
        finding_add(doctor, is_warning ? WARNING : FAULT, "firewall", blocked->remedy,
                    "The firewall blocks %s%s: a new connection %s is stopped by %s", blocked->what,
                    blocked->kind == FLOW_PROBE ? ", so HA does not notice if the VM hangs" : "",
                    blocked->connection, blocked->origin);

    json_object_set_string_member(row, "node", blocked->node);
    if (blocked->vmid != 0) {
        json_object_set_int_member(row, "vmid", blocked->vmid);
    }
}

static void
check_flows(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autoptr(FwInputs) inputs = netd_firewall_may_be_on(cfs) ? load_inputs(cfs) : NULL;
    g_autoptr(FwReach) reach = inputs != NULL ? fw_reach_new(inputs, cfs, NULL, NULL) : NULL;

    if (reach == NULL) {
        return;
    }
    fw_reach_include_vms(reach);
    g_autoptr(GPtrArray) all = fw_reach_blocked(reach);
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < all->len; i++) {
        const FwBlockedFlow *blocked = all->pdata[i];

        if (!blocked->is_guess
            && g_hash_table_add(seen, g_strconcat(blocked->node, " ", blocked->connection, NULL))
            && is_filtering(cfs, blocked->node)) {
            report_blocked(doctor, blocked);
        }
    }
}

/* ------------------------------------------------------------------ what the nodes report */

static void
check_zones(Doctor *doctor, const FlowSources *sources, const char *node)
{
    g_autofree char *text = cfs_status_get(doctor->cluster->cfs, node, SDN_STATUS_KEY, NULL);
    g_autoptr(SdnStatus) status = sdn_status_parse(text);
    g_autoptr(GPtrArray) flows = flows_required(sources, node);

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];
        const char *why = NULL;

        if (flow->kind != FLOW_ZONE || flow->is_optional
            || sdn_status_of(status, sources->sdn,
                             sdn_config_find(sources->sdn, SDN_ZONE, flow->zone), &why)
                   != SDN_ERROR) {
            continue;
        }
        JsonObject *row =
            finding_add(doctor, FAULT, "sdn",
                        "Correct the node's network or the zone, then run: pvesh set /cluster/sdn",
                        "SDN does not work fully on node '%s': %s", node, why);
        json_object_set_string_member(row, "node", node);
    }
}

static void
check_foreign_rules(Doctor *doctor, const char *node)
{
    g_autoptr(JsonNode) status = monitor_status(doctor->cluster, node, FW_FOREIGN_KEY);
    JsonArray *rules = q_json_rows(status);

    for (guint i = 0; rules != NULL && i < json_array_get_length(rules); i++) {
        JsonObject *rule = json_array_get_object_element(rules, i);
        bool is_output = q_json_bool(rule, "output", false);
        g_autofree char *remedy = g_strdup_printf(
            "%s that node, and again after each boot, run: %s",
            is_output ? "Add rules for the node's storages, health probes and notifications. Or on"
                      : "On",
            q_json_string(rule, "command", ""));
        const char *text = q_json_string(rule, "text", "");
        JsonObject *row =
            is_output
                ? finding_add(doctor, WARNING, "foreign-output", remedy,
                              "Another firewall limits the connections of node '%s': %s", node,
                              text)
                : finding_add(doctor, FAULT, "foreign-firewall", remedy,
                              "Another program, such as Docker, cuts off the VMs of node '%s': %s",
                              node, text);

        json_object_set_string_member(row, "node", node);
    }
}

void
doctor_check_network(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autoptr(FlowSources) sources = flow_sources_new(cfs_client_node(cfs));
    g_autofree char *sdn = cfs_read(cfs, SDN_RUNNING_PATH, NULL, NULL, NULL);

    check_flows(doctor);
    sources->sdn = sdn != NULL ? sdn_config_parse_running(sdn, NULL) : NULL;
    for (guint i = 0; i < doctor->cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(doctor->cluster->nodes, MonitorNode, i);

        if (node->online && sources->sdn != NULL) {
            check_zones(doctor, sources, node->name);
        }
        if (node->online) {
            check_foreign_rules(doctor, node->name);
        }
    }
}
