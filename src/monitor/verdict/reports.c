#include <string.h>
#include "base/node_condition.h"
#include "ha/core/model/readiness.h"
#include "monitor/checks.h"
#include "monitor/core/verdict.h"
#include "monitor/verdict/findings_priv.h"

enum { WAIT_MS = 2000 };

/* Status keys that the daemons renew. Without quorate-cfsd, the others cannot report. */
/* clang-format off */
static const struct {
    const char *daemon, *key, *subject;
    int stale_ms;
} reports[] = {
    { "quorate-cfsd",   HA_READY_CFSD_KEY, "The state",                                     HA_READY_STALE_MS },
    { "quorate-schedd", "node-capacity",   "The state of the storages, links and replicas", HA_STATISTICS_STALE_MS },
    { "quorate-lrmd",   HA_READY_LRM_KEY,  "The HA state",                                  HA_READY_STALE_MS },
    { "quorate-crmd",   HA_READY_CRM_KEY,  "The HA state",                                  HA_READY_STALE_MS },
};
/* clang-format on */

/* Returns: -1 if the node has no such key */
static int64_t
report_age_ms(CfsClient *cfs, const char *node, const char *key)
{
    JsonObject *arguments = q_json_with_string("node", node);

    json_object_set_string_member(arguments, "key", key);
    g_autoptr(JsonObject) response = cfs_client_call(cfs, "status.get", arguments, WAIT_MS, NULL);
    return response != NULL ? q_json_int(response, "age_ms", 0) : -1;
}

static void
add_stale(JsonArray *findings, const char *node, size_t report, int64_t age_ms)
{
    const char *daemon = reports[report].daemon, *subject = reports[report].subject;
    g_autofree char *age = verdict_age_text(age_ms / 1000);
    JsonObject *finding = age_ms < 0
                              ? ha_statement_new("stale-report", "unknown",
                                                 "%s of %s is unknown: %s has not reported yet",
                                                 subject, node, daemon)
                              : ha_statement_new("stale-report", "unknown",
                                                 "%s of %s is unknown: %s last reported %s ago",
                                                 subject, node, daemon, age);

    json_object_set_string_member(finding, "node", node);
    json_object_set_string_member(finding, "daemon", daemon);
    json_object_set_string_member(finding, "facts", daemon);
    if (age_ms >= 0) {
        json_object_set_int_member(finding, "age", age_ms / 1000);
    }
    verdict_set(finding, "remedy", "Check it on %s: systemctl status %s", node, daemon);
    json_array_add_object_element(findings, finding);
}

/* A daemon that exits leaves a fault in its key, which the recovery plan reports.
 * Returns: whether a report is stale */
static bool
check_daemons(Doctor *doctor, const char *node, JsonArray *findings)
{
    bool is_stale = false;

    for (size_t i = 0; i < G_N_ELEMENTS(reports); i++) {
        int64_t age_ms = report_age_ms(doctor->cluster->cfs, node, reports[i].key);

        if (age_ms >= 0 && age_ms <= reports[i].stale_ms) {
            continue;
        }
        add_stale(findings, node, i, age_ms);
        is_stale = true;
        if (i == 0) {
            break;
        }
    }
    return is_stale;
}

static bool
is_unchecked(const NotifyFindings *checked, const char *area, const char *node)
{
    g_autofree char *prefix = g_strdup_printf("%s/%s/", area, node);

    for (guint i = 0; i < checked->unknown->len; i++) {
        if (g_str_has_prefix(checked->unknown->pdata[i], prefix)) {
            return true;
        }
    }
    return false;
}

/* The age is that of the node's last statistics: quorate-schedd reports all of these. */
static void
add_unchecked(Doctor *doctor, JsonArray *findings, const char *node, const char *what)
{
    int64_t age_s = MAX(report_age_ms(doctor->cluster->cfs, node, "node-capacity"), 0) / 1000;
    g_autofree char *age = verdict_age_text(age_s);
    JsonObject *finding = ha_statement_new(
        "stale-report", "unknown", "The %s of %s are unknown: quorate-schedd last reported %s ago",
        what, node, age);

    json_object_set_string_member(finding, "node", node);
    json_object_set_string_member(finding, "facts", what);
    json_object_set_int_member(finding, "age", age_s);
    verdict_set(finding, "remedy", "Check it on %s: systemctl status quorate-schedd", node);
    json_array_add_object_element(findings, finding);
}

void
verdict_add_reports(Doctor *doctor, JsonArray *findings)
{
    const MonitorCluster *cluster = doctor->cluster;
    g_autoptr(NotifyFindings) checked = notify_findings_new();
    guint online = 0;

    (void)monitor_check_storages(cluster, checked);
    (void)monitor_check_links(cluster, checked);
    for (guint i = 0; i < cluster->nodes->len; i++) {
        online += g_array_index(cluster->nodes, MonitorNode, i).online;
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        if (!node->online || check_daemons(doctor, node->name, findings)) {
            continue;
        }
        g_autofree char *checks =
            cfs_status_get(cluster->cfs, node->name, NODE_HOST_CHECKS_KEY, NULL);
        if (g_strcmp0(checks, NODE_HOST_CHECKS_STOPPED) == 0) {
            add_unchecked(doctor, findings, node->name, "disks and pools");
        }
        if (is_unchecked(checked, "storage", node->name)) {
            add_unchecked(doctor, findings, node->name, "storages");
        }
        if (online > 1 && is_unchecked(checked, "link", node->name)) {
            add_unchecked(doctor, findings, node->name, "links");
        }
    }
}
