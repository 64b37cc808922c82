#include <string.h>
#include "cfs/client/cluster_version.h"
#include "cluster/corosync_conf.h"
#include "cluster/link_report.h"
#include "monitor/checks/table.h"
#include "sys/version.h"
#include "validate/new_options.h"

static void
check_link_mode(Survey *survey, const CorosyncConf *conf)
{
    const char *mode = corosync_conf_link_mode(conf);

    if (strcmp(mode, "active") != 0) {
        FOUND(survey, FINDING_LINK_MODE, .name = mode);
        return;
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        g_autofree char *text = cfs_status_get(survey->cfs, node->name, LINK_REPORT_KEY, nullptr);
        g_autoptr(JsonObject) report = link_report_parse(text, survey->cluster->now_s);

        if (node->online && link_report_is_passive(report)) {
            FOUND(survey, FINDING_LINK_MODE_PENDING, .node = node->name);
        }
    }
}

void
check_membership(Survey *survey)
{
    g_autofree char *why = nullptr;
    g_autofree char *text = cfs_read(survey->cfs, "corosync.conf", nullptr, nullptr, nullptr);
    g_autoptr(CorosyncConf) conf = text != nullptr ? corosync_conf_parse(text, nullptr) : nullptr;
    g_autofree const char **names = g_new0(const char *, survey->cluster->nodes->len + 1);
    guint count = 0;

    MONITOR_EACH_NODE (survey->cluster, node) {
        names[count++] = node->name;
    }
    if (!cfs_quorate(survey->cfs, &why)) {
        FOUND(survey, FINDING_NO_QUORUM, .node = survey->node, .reason = why);
    }
    if (conf != nullptr && count > 1 && corosync_conf_link_count(conf) == 1) {
        FOUND(survey, FINDING_SINGLE_LINK, .nodes = names);
    } else if (conf != nullptr && count > 1) {
        check_link_mode(survey, conf);
    }
}

/* Commands refuse such options, but an edit of the file is not refused. */
static void
check_new_options(Survey *survey, const ClusterVersion *versions)
{
    for (const char *const *path = new_options_files; *path != nullptr; path++) {
        g_autofree char *text = cfs_read(survey->cfs, *path, nullptr, nullptr, nullptr);
        g_autoptr(GPtrArray) options = new_options_find(*path, text);

        for (guint i = 0; i < options->len; i++) {
            const NewOption *option = options->pdata[i];
            g_autoptr(GError) error = nullptr;

            if (!cluster_version_check(versions, option->since, option->what, &error)) {
                FOUND(survey, FINDING_OPTION_TOO_NEW, .reason = error->message);
            }
        }
    }
}

void
check_versions(Survey *survey)
{
    g_autofree char *own = cfs_status_get(survey->cfs, nullptr, Q_VERSION_STATUS_KEY, nullptr);
    g_autoptr(ClusterVersion) versions = cluster_version_read(survey->cfs, nullptr);

    if (versions != nullptr && versions->version < FORMAT_VERSION) {
        check_new_options(survey, versions);
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        g_autofree char *version =
            cfs_status_get(survey->cfs, node->name, Q_VERSION_STATUS_KEY, nullptr);
        g_autoptr(GError) error = nullptr;

        if (!node->online) {
            continue;
        }
        if (versions != nullptr && !cluster_version_check_member(versions, node->name, &error)) {
            FOUND(survey, FINDING_VERSION_TOO_OLD, .node = node->name, .reason = error->message);
        } else if (version != nullptr && *version != '\0' && g_strcmp0(version, own) != 0) {
            FOUND(survey, FINDING_VERSION_DIFFERS, .node = node->name, .target = survey->node,
                  .name = version);
        }
    }
}
