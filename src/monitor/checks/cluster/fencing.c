#include "ha/core/fencing/fence.h"
#include "ha/watchdog/watchdog_report.h"
#include "ha/world/mirror.h"
#include "monitor/checks/table.h"
#include "view/samples.h"

/* Returns: (nullable): where the VMs of @node can go, if any runs there. A node with a replica is
 * preferred, because less has to be copied. */
static const char *
evacuation_target(Survey *survey, const char *node)
{
    const GPtrArray *jobs = survey_jobs(survey);
    bool runs_vms = false;

    for (guint i = 0; i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];

        runs_vms |= g_str_equal(vm->node, node) && g_str_equal(vm->status, "running");
    }
    for (guint i = 0; runs_vms && jobs != nullptr && i < jobs->len; i++) {
        const MonitorJob *job = jobs->pdata[i];

        if (g_strcmp0(job->source, node) == 0 && !g_str_equal(job->target, node)
            && monitor_is_online(survey->cluster, job->target)) {
            return job->target;
        }
    }
    MONITOR_EACH_NODE (survey->cluster, other) {
        if (runs_vms && other->online && !g_str_equal(other->name, node)) {
            return other->name;
        }
    }
    return nullptr;
}

static void
check_watchdog(Survey *survey, const char *node)
{
    g_autofree char *refusal = cfs_status_get(survey->cfs, node, HA_REFUSAL_KEY, nullptr);
    g_autofree char *text = cfs_status_get(survey->cfs, node, WATCHDOG_REPORT_KEY, nullptr);
    g_autoptr(JsonObject) report =
        text != nullptr ? q_json_parse_object(text, -1, nullptr) : nullptr;

    if (refusal != nullptr && *refusal != '\0') {
        FOUND(survey, survey->uses_ha ? FINDING_NO_WATCHDOG : FINDING_NO_WATCHDOG_NO_HA,
              .node = node, .reason = refusal);
    } else if (report != nullptr && q_json_object(report, "test") == nullptr) {
        const char *target = evacuation_target(survey, node);
        g_autofree char *rules = cfs_read(survey->cfs, "ha/rules.cfg", nullptr, nullptr, nullptr);
        /* One target cannot take all VMs if rules place them, and a failback would undo it. */
        bool has_rules = target != nullptr && rules != nullptr && *g_strstrip(rules) != '\0';

        FOUND(survey, FINDING_WATCHDOG_UNTESTED, .node = node,
              .target = has_rules ? nullptr : target, .cause = has_rules ? "rules" : nullptr);
    }
}

void
check_fencing(Survey *survey)
{
    g_autofree char *file = cfs_read(survey->cfs, "ha/fence.cfg", nullptr, nullptr, nullptr);
    g_autofree char *status = cfs_read(survey->cfs, "ha/fence_status", nullptr, nullptr, nullptr);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(file);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status);

    if (survey->cluster->cluster == nullptr) {
        return;
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        const char *device;

        if (node->online) {
            check_watchdog(survey, node->name);
        }
        for (guint try = 0; (device = ha_fence_device(config, node->name, try)) != nullptr; try++) {
            if (!ha_fence_trusted(config, trust, node->name, try)) {
                FOUND(survey, FINDING_FENCE_UNTESTED, .node = node->name, .name = device);
            }
        }
    }
}
