#include "base/node_condition.h"
#include "ha/core/model/readiness.h"
#include "monitor/checks/table.h"
#include "notify/planned_work.h"

#define STATISTICS_KEY "node-capacity"

/* Status keys that the daemons renew. Without quorate-cfsd, the others cannot report. */
/* clang-format off */
static const struct {
    const char *daemon, *key;
    FindingKind kind;
    int stale_ms;
} reports[] = {
    { "quorate-cfsd",   HA_READY_CFSD_KEY, FINDING_STALE_NODE,   HA_READY_STALE_MS },
    { "quorate-schedd", STATISTICS_KEY,    FINDING_STALE_CHECKS, HA_STATISTICS_STALE_MS },
    { "quorate-lrmd",   HA_READY_LRM_KEY,  FINDING_STALE_HA,     HA_READY_STALE_MS },
    { "quorate-crmd",   HA_READY_CRM_KEY,  FINDING_STALE_HA,     HA_READY_STALE_MS },
};
/* clang-format on */

static void
add_stale(Survey *survey, FindingKind kind, const char *node, const char *daemon, int64_t age_ms)
{
    FOUND(survey, kind, .node = node, .daemon = daemon,
          .age_s = age_ms < 0 ? 0 : MAX(age_ms / 1000, 1));
}

/* A daemon that exits leaves a fault in its key, which the recovery plan reports.
 * Returns: whether a report is stale */
static bool
check_daemons(Survey *survey, const char *node)
{
    bool is_stale = false;

    for (size_t i = 0; i < G_N_ELEMENTS(reports) && !(is_stale && i == 1); i++) {
        int64_t age_ms = monitor_report_age_ms(survey->cluster, node, reports[i].key);

        if (age_ms < 0 || age_ms > reports[i].stale_ms) {
            add_stale(survey, reports[i].kind, node, reports[i].daemon, age_ms);
            is_stale = true;
        }
    }
    return is_stale;
}

static bool
is_unchecked(const Survey *survey, const char *area, const char *node)
{
    g_autofree char *prefix = g_strdup_printf("%s/%s/", area, node);

    for (guint i = 0; i < survey->unknown->len; i++) {
        if (g_str_has_prefix(survey->unknown->pdata[i], prefix)) {
            return true;
        }
    }
    return false;
}

/* The age is that of the node's last statistics: quorate-schedd reports all of these. */
static void
add_unchecked(Survey *survey, FindingKind kind, const char *node)
{
    add_stale(survey, kind, node, "quorate-schedd",
              monitor_report_age_ms(survey->cluster, node, STATISTICS_KEY));
}

static bool
has_storage(Survey *survey, const char *node)
{
    const StorageConfig *config = survey_storages(survey);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], nullptr);

        if (!storage_section_is_disabled(section) && storage_section_is_on(section, node)) {
            return true;
        }
    }
    return false;
}

/* A node that has just joined or booted is in no report of the links yet. */
static bool
is_any_starting(const Survey *survey)
{
    MONITOR_EACH_NODE (survey->cluster, node) {
        if (node->online && planned_work_is_starting(survey->cfs, node->name)) {
            return true;
        }
    }
    return false;
}

void
check_reports(Survey *survey)
{
    guint online = 0;

    MONITOR_EACH_NODE (survey->cluster, node) {
        online += node->online;
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        if (!node->online || check_daemons(survey, node->name)) {
            continue;
        }
        g_autofree char *checks =
            cfs_status_get(survey->cfs, node->name, NODE_HOST_CHECKS_KEY, nullptr);
        if (g_strcmp0(checks, NODE_HOST_CHECKS_STOPPED) == 0) {
            add_unchecked(survey, FINDING_STALE_DISKS, node->name);
        }
        if (is_unchecked(survey, "storage", node->name) && has_storage(survey, node->name)) {
            add_unchecked(survey, FINDING_STALE_STORAGES, node->name);
        }
        if (online > 1 && is_unchecked(survey, "link", node->name) && !is_any_starting(survey)) {
            add_unchecked(survey, FINDING_STALE_LINKS, node->name);
        }
    }
}
