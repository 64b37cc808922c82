#include <string.h>
#include "monitor/checks/table.h"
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

static void
report_blocked(Survey *survey, const FwBlockedFlow *blocked)
{
    bool is_optional = blocked->kind == FLOW_STORAGE || blocked->kind == FLOW_NAME_SERVER;

    FOUND(survey, is_optional ? FINDING_FIREWALL_MAY_BLOCK : FINDING_FIREWALL_BLOCKS,
          .node = blocked->node, .vmid = blocked->vmid, .name = blocked->what,
          .subject = blocked->connection, .rule = blocked->origin, .remedy = blocked->remedy,
          .cause = blocked->kind == FLOW_PROBE ? "probe" : nullptr);
}

static void
check_flows(Survey *survey)
{
    CfsClient *cfs = survey->cfs;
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
            report_blocked(survey, blocked);
        }
    }
}

/* ------------------------------------------------------------------ what the nodes report */

static void
check_zones(Survey *survey, const FlowSources *sources, const char *node)
{
    g_autofree char *text = cfs_status_get(survey->cfs, node, SDN_STATUS_KEY, NULL);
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
        FOUND(survey, FINDING_SDN, .node = node, .reason = why);
    }
}

static void
check_foreign_rules(Survey *survey, const char *node)
{
    g_autoptr(JsonNode) status = monitor_status(survey->cluster, node, FW_FOREIGN_KEY);
    JsonArray *rules = q_json_rows(status);

    for (guint i = 0; rules != NULL && i < json_array_get_length(rules); i++) {
        JsonObject *rule = json_array_get_object_element(rules, i);

        FOUND(survey,
              q_json_bool(rule, "output", false) ? FINDING_FOREIGN_OUTPUT
                                                 : FINDING_FOREIGN_FIREWALL,
              .node = node, .reason = q_json_string(rule, "text", ""),
              .command = q_json_string(rule, "command", nullptr));
    }
}

void
check_network(Survey *survey)
{
    CfsClient *cfs = survey->cfs;
    g_autoptr(FlowSources) sources = flow_sources_new(cfs_client_node(cfs));
    g_autofree char *sdn = cfs_read(cfs, SDN_RUNNING_PATH, NULL, NULL, NULL);

    check_flows(survey);
    sources->sdn = sdn != NULL ? sdn_config_parse_running(sdn, NULL) : NULL;
    MONITOR_EACH_NODE (survey->cluster, node) {
        if (node->online && sources->sdn != NULL) {
            check_zones(survey, sources, node->name);
        }
        if (node->online) {
            check_foreign_rules(survey, node->name);
        }
    }
}
