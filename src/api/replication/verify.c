#include "replication/verify/verify.h"
#include "api/replication/methods.h"
#include "cfs/client/datacenter.h"
#include "ops/stream_network.h"
#include "replication/state/files.h"
#include "replication/state/job_source.h"

typedef struct {
    char *node, *id;
    bool force, low_priority;
} VerifyArgs;

static const ApiParam verify_params[] = {
    API_PARAM(VerifyArgs, node, API_NODE, .doc = "Node that has the VM."),
    API_PARAM(VerifyArgs, id, API_TEXT, .format = "pve-replication-job-id", .doc = "Job ID."),
    API_PARAM(VerifyArgs, low_priority, API_BOOLEAN, API_NAME("low-priority"), .optional = true,
              .doc = "Read for about a quarter of the time, as the weekly verification does."),
    { 0 },
};

/* Returns: (transfer full) */
static ReplicationJob *
find_job(ApiCall *call, const VerifyArgs *args, GError **error)
{
    uint32_t vmid = 0;
    g_autofree char *id = replication_id_parse(args->id, &vmid, NULL);
    guint index = 0;

    if (id == NULL) {
        api_blame(error, "id", "expected VMID-NUMBER, like 100-0");
        return NULL;
    }
    CfsClient *cfs =
        api_require(call, "VM.Replicate", error, "/vms/%u", vmid) ? api_cfs(call, error) : NULL;
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, error) : NULL;
    if (jobs == NULL) {
        return NULL;
    }
    if (!g_ptr_array_find(jobs, replication_jobs_find(jobs, id), &index)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such job '%s'", id);
        return NULL;
    }
    g_autoptr(ReplicationJob) job = g_ptr_array_steal_index(jobs, index);
    if (job->disabled || job->remove_job != NULL) {
        q_set_error(error, Q_ERROR_CONFLICT, "job '%s' is %s", id,
                    job->disabled ? "disabled: enable it first" : "being removed");
        return NULL;
    }
    return replication_claim_job(cfs, job, error) ? g_steal_pointer(&job) : NULL;
}

static bool
verify_prepare(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(ReplicationJob) job = find_job(call, data, error);

    return job != NULL;
}

static JsonNode *
verify_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(ReplicationJob) job = find_job(call, data, error);

    if (job == NULL) {
        return NULL;
    }
    g_autofree char *network = datacenter_network(api_cfs(call, NULL), "replication");
    ReplicationRun run = { .cfs = api_cfs(call, NULL),
                           .job = job,
                           .open = stream_open,
                           .network = network,
                           .data = api_ops(call),
                           .say = ops_say,
                           .is_low_priority = ((const VerifyArgs *)data)->low_priority };
    return verify_job(&run, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_replication_verify = {
    .verb = API_POST,
    .path = "/nodes/{node}/replication/{id}/verify",
    .doc =
        "Compare the replica with its source. Fails on a difference, which the next run repairs.",
    .params = verify_params,
    .returns = API_UPID,
    .task = "replverify",
    .task_id = "id",
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = verify_prepare,
    .run = verify_run,
};

static const ApiParam repair_params[] = {
    API_PARAM(VerifyArgs, node, API_NODE, .doc = "Node that has the VM."),
    API_PARAM(VerifyArgs, id, API_TEXT, .format = "pve-replication-job-id", .doc = "Job ID."),
    API_PARAM(VerifyArgs, force, API_BOOLEAN, .optional = true,
              .doc = "Overwrite the replica without keeping a copy of it as diverged data."),
    { 0 },
};

static JsonNode *
repair_run(ApiCall *call, const void *data, GError **error)
{
    const VerifyArgs *args = data;
    g_autoptr(ReplicationJob) job = find_job(call, args, error);

    return job != NULL && verify_request_repair(api_cfs(call, NULL), job, args->force, error)
               ? q_json_node_string(job->id)
               : NULL;
}

const ApiMethod api_replication_repair = {
    .verb = API_POST,
    .path = "/nodes/{node}/replication/{id}/repair",
    .doc = "Start the repair of a replica that has failed its verification, if that repair waits.",
    .params = repair_params,
    .returns = API_STRING,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = repair_run,
};
