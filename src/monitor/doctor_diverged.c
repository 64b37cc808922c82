#include "monitor/doctor_diverged.h"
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
check_set(Doctor *doctor, GPtrArray *jobs, const char *node, const char *name, JsonObject *set)
{
    const char *blocked = q_json_string(set, "blocks", "");
    bool blocks = has_target(jobs, blocked, node);
    bool is_exported = q_json_bool(set, "exported", false);

    if (!blocks && (is_exported || q_json_bool(set, "pending", false))) {
        return;
    }
    g_autofree char *room =
        blocks ? g_strdup_printf(". It takes the room for the replica of job %s", blocked)
               : g_strdup("");
    g_autofree char *remedy =
        is_exported ? g_strdup_printf("On %s, run: pvesr diverged discard %s", node, name)
                    : g_strdup_printf("On %s, save it with 'pvesr diverged export %s DIRECTORY', "
                                      "or delete it with 'pvesr diverged discard %s'.",
                                      node, name, name);
    JsonObject *row = finding_add(
        doctor, WARNING, "diverged-data", remedy, "VM %u has diverged data on node '%s': '%s' %s%s",
        diverged_vmid(name), node, name,
        is_exported ? "was exported" : "may hold writes that exist nowhere else", room);
    json_object_set_string_member(row, "node", node);
    json_object_set_int_member(row, "vmid", diverged_vmid(name));
}

static void
check_replica(Doctor *doctor, GPtrArray *jobs, const char *node, uint32_t vmid, JsonObject *replica)
{
    const char *id = q_json_string(replica, "job", "");
    g_auto(GStrv) volids = g_strsplit(q_json_string(replica, "jobless", ""), " ", -1);

    if (*volids == nullptr || !orphan_lacks_job(vmid, id, jobs, node)) {
        return;
    }
    g_autofree char *commands = g_strjoinv(" && pvesm free ", volids);
    g_autofree char *remedy = g_strdup_printf(
        "Restore the job, whose removal 'pvecm history replication.cfg' lists. To delete the "
        "replica instead, on %s, run: pvesm free %s",
        node, commands);
    JsonObject *row = finding_add(doctor, WARNING, "replica-without-job", remedy,
                                  "VM %u is no longer replicated to node '%s', which keeps its "
                                  "replica: replication.cfg has no valid job %s",
                                  vmid, node, id);
    json_object_set_string_member(row, "node", node);
    json_object_set_int_member(row, "vmid", vmid);
}

static void
check_replicas(Doctor *doctor, GPtrArray *jobs, const char *node, JsonObject *replicas)
{
    g_autoptr(GList) vmids =
        g_list_sort(json_object_get_members(replicas), (GCompareFunc)g_strcmp0);

    for (const GList *vmid = vmids; vmid != nullptr; vmid = vmid->next) {
        JsonObject *replica = q_json_object(replicas, vmid->data);

        if (replica != nullptr) {
            check_replica(doctor, jobs, node, (uint32_t)g_ascii_strtoull(vmid->data, nullptr, 10),
                          replica);
        }
    }
}

void
doctor_check_diverged(Doctor *doctor)
{
    g_autoptr(CopyReports) reports = copy_reports_new(doctor->cluster->cfs, nullptr);

    if (reports == nullptr) {
        return;
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(doctor->cluster->cfs, nullptr);
    const GPtrArray *nodes = copy_reports_nodes(reports);
    for (guint i = 0; i < nodes->len; i++) {
        JsonObject *sets = copy_reports_last(reports, nodes->pdata[i], DIVERGED_STATUS_KEY);
        g_autoptr(GList) names =
            g_list_sort(json_object_get_members(sets), (GCompareFunc)g_strcmp0);

        for (const GList *name = names; name != nullptr; name = name->next) {
            JsonObject *set = q_json_object(sets, name->data);

            if (set != nullptr) {
                check_set(doctor, jobs, nodes->pdata[i], name->data, set);
            }
        }
        JsonObject *replicas = copy_reports_live(reports, nodes->pdata[i], REPLICATION_STATUS_KEY);
        if (replicas != nullptr && jobs != nullptr) {
            check_replicas(doctor, jobs, nodes->pdata[i], replicas);
        }
    }
}
