#include "monitor/checks/table.h"
#include "replication/replica/copy_reports.h"
#include "replication/replica/diverged.h"
#include "replication/replica/orphan.h"
#include "replication/replica/status.h"
#include "replication/state/files.h"

/* The job may have been removed or reversed since it found no room. */
static bool
has_target(GPtrArray *jobs, const char *id, const char *node)
{
    const ReplicationJob *job = jobs != nullptr ? replication_jobs_find(jobs, id) : nullptr;

    return job != nullptr && g_str_equal(job->target, node);
}

static void
check_set(Survey *survey, GPtrArray *jobs, const char *node, const char *name, JsonObject *set)
{
    const char *blocked = q_json_string(set, "blocks", "");
    bool blocks = has_target(jobs, blocked, node);
    bool is_exported = q_json_bool(set, "exported", false);

    if (!blocks && (is_exported || q_json_bool(set, "pending", false))) {
        return;
    }
    FOUND(survey, is_exported ? FINDING_DIVERGED_EXPORTED : FINDING_DIVERGED,
          .vmid = diverged_vmid(name), .node = node, .name = name,
          .job = blocks ? blocked : nullptr);
}

static void
check_replica(Survey *survey, GPtrArray *jobs, const char *node, uint32_t vmid, JsonObject *replica)
{
    const char *id = q_json_string(replica, "job", "");
    g_auto(GStrv) volids = g_strsplit(q_json_string(replica, "jobless", ""), " ", -1);

    if (*volids == nullptr || !orphan_lacks_job(vmid, id, jobs, node)) {
        return;
    }
    g_autofree char *volumes = g_strjoinv(" && pvesm free ", volids);
    FOUND(survey, FINDING_REPLICA_WITHOUT_JOB, .vmid = vmid, .node = node, .job = id,
          .volume = volumes);
}

static void
check_replicas(Survey *survey, GPtrArray *jobs, const char *node, JsonObject *replicas)
{
    g_autoptr(GList) vmids =
        g_list_sort(json_object_get_members(replicas), (GCompareFunc)g_strcmp0);

    for (const GList *vmid = vmids; vmid != nullptr; vmid = vmid->next) {
        JsonObject *replica = q_json_object(replicas, vmid->data);

        if (replica != nullptr) {
            check_replica(survey, jobs, node, (uint32_t)g_ascii_strtoull(vmid->data, nullptr, 10),
                          replica);
        }
    }
}

void
check_copies(Survey *survey)
{
    g_autoptr(CopyReports) reports = copy_reports_new(survey->cfs, nullptr);

    if (reports == nullptr) {
        return;
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(survey->cfs, nullptr);
    const GPtrArray *nodes = copy_reports_nodes(reports);
    for (guint i = 0; i < nodes->len; i++) {
        JsonObject *sets = copy_reports_last(reports, nodes->pdata[i], DIVERGED_STATUS_KEY);
        g_autoptr(GList) names =
            g_list_sort(json_object_get_members(sets), (GCompareFunc)g_strcmp0);

        for (const GList *name = names; name != nullptr; name = name->next) {
            JsonObject *set = q_json_object(sets, name->data);

            if (set != nullptr) {
                check_set(survey, jobs, nodes->pdata[i], name->data, set);
            }
        }
        JsonObject *replicas = copy_reports_live(reports, nodes->pdata[i], REPLICATION_STATUS_KEY);
        if (replicas != nullptr && jobs != nullptr) {
            check_replicas(survey, jobs, nodes->pdata[i], replicas);
        }
    }
}
