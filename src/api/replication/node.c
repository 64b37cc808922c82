#include "api/gather.h"
#include "api/ha/ha_priv.h"
#include "api/index.h"
#include "api/replication/methods.h"
#include "base/json_write.h"
#include "guest/config/file.h"
#include "guest/power/lifecycle.h"
#include "replication/core/plan.h"
#include "replication/source/capture.h"
#include "replication/state/files.h"
#include "replication/state/job_source.h"
#include "replication/jobs/job_status.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"

/* How the jobs of the guests on a node are doing: /nodes/{node}/replication. */

typedef struct {
    char *node;
    char *id;
    uint32_t guest;
    bool all;
    int64_t start, limit;
} NodeArgs;

#define PARAM_NODE API_PARAM(NodeArgs, node, API_NODE, .doc = "Node that has the VM.")
#define PARAM_ID                                                                                   \
    API_PARAM(NodeArgs, id, API_TEXT, .format = "pve-replication-job-id", .doc = "Job ID.")

enum { LOG_MAX_BYTES = 16 * 1024 * 1024 };

static bool
may(ApiCall *call, const ReplicationJob *job, const char *privilege)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", job->vmid);

    return api_may(call, path, privilege);
}

static void
put_settings(JsonObject *row, const ReplicationJob *job)
{
    json_object_set_string_member(row, "id", job->id);
    json_object_set_int_member(row, "guest", job->vmid);
    json_object_set_int_member(row, "jobnum", job->number);
    json_object_set_string_member(row, "type", "local");
    json_object_set_string_member(row, "vmtype", "qemu");
    json_object_set_string_member(row, "target", job->target);
    json_object_set_string_member(row, "schedule", job->schedule);
    q_json_set_optional(row, "source", job->source);
    q_json_set_optional(row, "comment", job->comment);
    q_json_set_optional(row, "remove_job", job->remove_job);
    if (job->rate_mb_s > 0) {
        json_object_set_double_member(row, "rate", job->rate_mb_s);
    }
    q_json_set_nonzero(row, "disable", job->disabled);
}

/* What a loss of this node now would cost, beside the seconds. */
static void
put_lag(CfsClient *cfs, const ReplicationJob *job, const ReplicationState *state, JsonObject *row)
{
    g_autoptr(GuestFile) file =
        state->generation != NULL ? guest_file_read(cfs, NULL, job->vmid, NULL) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;
    uint64_t bytes = 0;

    if (set == NULL) {
        return;
    }
    g_autoptr(GPtrArray) resting =
        guest_running(job->vmid) ? NULL
                                 : replication_volumes(set, file->config, job->vmid, false, NULL);
    if (resting != NULL ? replication_capture_lag_at_rest(job->vmid, set, resting, job->id,
                                                          state->generation, &bytes)
                        : replication_capture_lag(job->vmid, set, guest_config_main(file->config),
                                                  job->id, state->generation, &bytes)) {
        json_object_set_int_member(row, "lag", (int64_t)bytes);
    }
}

static JsonObject *
status_json(CfsClient *cfs, JobStatusReader *reader, const ReplicationJob *job, bool target_online)
{
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    JsonObject *row = json_object_new();
    int64_t now_s = q_clock_wall_s();

    replication_read_state(job->id, &state);
    bool running = replication_is_running(&state);
    put_settings(row, job);
    verify_put_status(cfs, job, row);
    json_object_set_int_member(
        row, "next_sync", job->disabled ? 0 : replication_next(job, &state, target_online, zone));
    json_object_set_int_member(row, "last_sync", state.last_sync_s);
    json_object_set_int_member(row, "last_try", state.last_try_s);
    json_object_set_int_member(row, "fail_count", state.fail_count);
    q_json_set_optional(row, "error", state.error);
    q_json_set_optional(row, "method", state.method);
    json_object_set_int_member(row, "seq", state.seq);
    int64_t copied_s = state.last_sync_s > 0 ? state.last_sync_s : now_s;
    int64_t max_loss_s = replication_max_loss_s(job->schedule, copied_s, zone);
    if (max_loss_s >= 0) {
        json_object_set_int_member(row, "max_loss", max_loss_s);
    }
    if (state.last_sync_s > 0) {
        json_object_set_double_member(row, "duration", state.duration_s);
        json_object_set_int_member(row, "age", MAX(now_s - state.last_sync_s, 0));
        json_object_set_int_member(row, "sent", (int64_t)state.sent_bytes);
        json_object_set_int_member(row, "changed", (int64_t)state.changed_bytes);
        json_object_set_int_member(row, "frozen", state.frozen_ms);
        json_object_set_int_member(row, "quiesced", state.quiesced);
    }
    if (running) {
        json_object_set_int_member(row, "pid", state.pid);
        q_json_set_optional(row, "progress", state.progress);
    }
    job_status_put(reader, job, &state, row);
    if (q_json_bool(row, "in-sync", false)) {
        json_object_set_int_member(row, "next_sync", 0);
        json_object_set_int_member(row, "age", 0);
        json_object_set_int_member(row, "lag", 0);
    } else {
        put_lag(cfs, job, &state, row);
    }
    return row;
}

/* ------------------------------------------------------------------ all of a node */

static int
compare_rows(gconstpointer a, gconstpointer b)
{
    JsonObject *first = json_node_get_object(*(JsonNode *const *)a);
    JsonObject *second = json_node_get_object(*(JsonNode *const *)b);
    int64_t order = q_json_int(first, "guest", 0) - q_json_int(second, "guest", 0);

    order = order != 0 ? order : q_json_int(first, "jobnum", 0) - q_json_int(second, "jobnum", 0);
    return (order > 0) - (order < 0);
}

static JsonNode *
status_of_cluster(ApiCall *call, const NodeArgs *args, GError **error)
{
    g_autoptr(JsonObject) arguments =
        args->guest != 0 ? q_json_with_int("guest", args->guest) : json_object_new();
    g_autoptr(GPtrArray) found = api_gather(call, "replication", arguments, error);

    if (found == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    g_ptr_array_sort(found, compare_rows);
    for (guint i = 0; i < found->len; i++) {
        json_array_add_element(rows, json_node_ref(found->pdata[i]));
    }
    return q_json_node_array(rows);
}

static JsonNode *
status_of_node(ApiCall *call, const NodeArgs *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, error) : NULL;
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = jobs != NULL ? ha_cluster_nodes(cfs, &online, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    g_autoptr(GArray) here = guest_list(cfs, call->node, error);
    g_autoptr(JobStatusReader) reader = here != NULL ? job_status_reader_new(cfs, error) : NULL;
    if (reader == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        bool ours = false;
        for (guint n = 0; n < here->len; n++) {
            ours = ours || g_array_index(here, uint32_t, n) == job->vmid;
        }
        if (ours && (args->guest == 0 || args->guest == job->vmid) && may(call, job, "VM.Audit")) {
            json_array_add_object_element(
                rows, status_json(cfs, reader, job, g_hash_table_contains(online, job->target)));
        }
    }
    return q_json_node_array(rows);
}

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    const NodeArgs *args = data;

    return args->all ? status_of_cluster(call, args, error) : status_of_node(call, args, error);
}

static const ApiParam status_params[] = {
    PARAM_NODE,
    API_PARAM(NodeArgs, guest, API_VMID, .optional = true, .doc = "Only jobs of this VM."),
    API_PARAM(NodeArgs, all, API_BOOLEAN, .optional = true, .doc = "The jobs of all online nodes."),
    { 0 },
};

#define STATUS_COLUMNS                                                                             \
    { "id", API_STRING, .doc = "Job ID." }, { "guest", API_INTEGER, .doc = "VM id." },             \
        { "target", API_STRING, .doc = "Target node." },                                           \
        { "state", API_STRING, .doc = "ok, syncing, error, pending, degraded." },                  \
        { "replica-problem", API_STRING, .optional = true,                                         \
          .doc = "Why HA would not use the replica." },                                            \
        { "last_sync", API_INTEGER, .renderer = "timestamp",                                       \
          .doc =                                                                                   \
              "Start of the last successful run; the replica has the VM's data of that time." },   \
        { "last_try", API_INTEGER, .renderer = "timestamp", .doc = "Start of the last run." },     \
        { "next_sync", API_INTEGER, .renderer = "timestamp",                                       \
          .doc = "Next run; 1: as soon as possible, 0: none, or when the target is back." },       \
        { "duration", API_NUMBER, .optional = true,                                                \
          .doc = "Duration of the last successful run, in seconds." },                             \
        { "age", API_INTEGER, .optional = true, .renderer = "duration",                            \
          .doc = "Age of the replica in seconds: the writes that a failover would lose." },        \
        { "lag", API_INTEGER, .optional = true, .renderer = "bytes",                               \
          .doc = "Bytes that the VM has changed since, if known." },                               \
        { "max_loss", API_INTEGER, .optional = true, .renderer = "duration",                       \
          .doc = "Age at which the replica counts as late, in seconds." },                         \
        { "sent", API_INTEGER, .optional = true, .renderer = "bytes",                              \
          .doc = "Bytes sent by the last successful run." },                                       \
        { "changed", API_INTEGER, .optional = true, .renderer = "bytes",                           \
          .doc = "Bytes that the VM had changed since the run before." },                          \
        { "frozen", API_INTEGER, .optional = true,                                                 \
          .doc = "Milliseconds that the VM was paused for the run." },                             \
        { "quiesced", API_BOOLEAN, .optional = true,                                               \
          .doc = "The guest agent froze the file systems for the run." },                          \
        { "method", API_STRING, .optional = true,                                                  \
          .doc = "increment, compare, full or unchanged." },                                       \
        { "seq", API_INTEGER, .doc = "Sequence number of the newest replica." },                   \
        { "fail_count", API_INTEGER, .doc = "Runs that failed since the last successful one." },   \
        { "error", API_STRING, .optional = true, .doc = "Why the last run failed." },              \
        { "progress", API_STRING, .optional = true, .doc = "Progress of a long run." },            \
        { "sync", API_BOOLEAN, .optional = true, .doc = "The job is synchronous." },               \
        { "in-sync", API_BOOLEAN, .optional = true,                                                \
          .doc = "The replica has every completed write." },                                       \
        { "sync-since", API_INTEGER, .optional = true, .renderer = "timestamp",                    \
          .doc = "When in-sync last changed." },                                                   \
        { "sync-reason", API_STRING, .optional = true, .doc = "Why the replica is not in sync." }, \
        { "not-durable", API_STRING, .optional = true,                                             \
          .doc = "Why the target may lose acknowledged writes when it loses power." },             \
        { "verify-state", API_STRING, .optional = true,                                            \
          .doc = "Last verification: running, ok, differs, repaired or failed." },                 \
        { "last-verify", API_INTEGER, .optional = true, .renderer = "timestamp",                   \
          .doc = "Start of the last verification." },                                              \
        { "verify-differing", API_INTEGER, .optional = true, .renderer = "bytes",                  \
          .doc = "Bytes in the blocks that it found to differ." },                                 \
        { "verify-error", API_STRING, .optional = true,                                            \
          .doc = "Explains the states differs and failed." },                                      \
        { "pid", API_INTEGER, .optional = true, .doc = "Process ID of the current run." },         \
    {                                                                                              \
        0                                                                                          \
    }

static const ApiColumn status_columns[] = { STATUS_COLUMNS };

const ApiMethod api_replication_status = {
    .verb = API_GET,
    .path = "/nodes/{node}/replication",
    .doc = "Status of the replication jobs on a node.",
    .params = status_params,
    .returns = API_ROWS,
    .columns = status_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = status_run,
};

/* ------------------------------------------------------------------ one job */

static ReplicationJob *
find_job(ApiCall *call, GPtrArray *jobs, const char *given, const char *privilege, GError **error)
{
    g_autofree char *id = replication_id_parse(given, NULL, NULL);
    ReplicationJob *job = id != NULL ? replication_jobs_find(jobs, id) : NULL;

    if (job == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such job '%s'", given);
        return NULL;
    }
    if (!may(call, job, privilege)) {
        q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/vms/%u, %s)", job->vmid,
                    privilege);
        return NULL;
    }
    return job;
}

static const ApiParam job_params[] = { PARAM_NODE, PARAM_ID, { 0 } };

static JsonNode *
job_run(ApiCall *call, const void *data, GError **error)
{
    return api_children("/nodes/{node}/replication/{id}", "name");
}

const ApiMethod api_replication_job = {
    .verb = API_GET,
    .path = "/nodes/{node}/replication/{id}",
    .doc = "Directory index of a replication job.",
    .params = job_params,
    .returns = API_ROWS,
    .access = "all",
    .run = job_run,
};

static JsonNode *
job_status_run(ApiCall *call, const void *data, GError **error)
{
    const NodeArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, error) : NULL;
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = jobs != NULL ? ha_cluster_nodes(cfs, &online, error) : NULL;
    ReplicationJob *job = nodes != NULL ? find_job(call, jobs, args->id, "VM.Audit", error) : NULL;
    g_autoptr(JobStatusReader) reader = job != NULL ? job_status_reader_new(cfs, error) : NULL;

    return reader != NULL ? q_json_node_object(
               status_json(cfs, reader, job, g_hash_table_contains(online, job->target)))
                          : NULL;
}

const ApiMethod api_replication_job_status = {
    .verb = API_GET,
    .path = "/nodes/{node}/replication/{id}/status",
    .doc = "Status of a replication job.",
    .params = job_params,
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = job_status_run,
};

/* ------------------------------------------------------------------ its log */

static JsonArray *
log_rows(char **lines, int64_t start, int64_t limit)
{
    JsonArray *rows = json_array_new();
    int64_t count = (int64_t)g_strv_length(lines);

    for (int64_t i = start; i < count && i < start + limit; i++) {
        JsonObject *row = json_object_new();
        json_object_set_int_member(row, "n", i + 1);
        json_object_set_string_member(row, "t", lines[i]);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonNode *
log_run(ApiCall *call, const void *data, GError **error)
{
    const NodeArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, error) : NULL;
    g_autofree char *node = g_strdup_printf("/nodes/%s", args->node);
    const char *needed = api_may(call, node, "Sys.Audit") ? NULL : "VM.Audit";
    ReplicationJob *job = NULL;

    if (jobs != NULL) {
        job = needed == NULL ? replication_jobs_find(jobs, args->id)
                             : find_job(call, jobs, args->id, needed, error);
    }
    if (job == NULL) {
        if (jobs != NULL && needed == NULL) {
            q_set_error(error, Q_ERROR_NOT_FOUND, "no such job '%s'", args->id);
        }
        return NULL;
    }
    g_autofree char *path = replication_log_path(job->id);
    g_autofree char *text = q_file_read(path, LOG_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? g_strchomp(text) : "no log yet", "\n", -1);
    api_set_total(call, (int64_t)g_strv_length(lines));
    return q_json_node_array(log_rows(lines, args->start, args->limit > 0 ? args->limit : 50));
}

static const ApiParam log_params[] = {
    PARAM_NODE,
    PARAM_ID,
    API_PARAM(NodeArgs, start, API_INTEGER, .optional = true, API_MIN(0),
              .doc = "Number of lines to skip."),
    API_PARAM(NodeArgs, limit, API_INTEGER, .optional = true, API_MIN(0),
              .doc = "Maximum number of lines; 50 by default."),
    { 0 },
};

static const ApiColumn log_columns[] = {
    { "n", API_INTEGER, .doc = "Number of the line, from 1." },
    { "t", API_STRING, .doc = "The line." },
    { 0 },
};

const ApiMethod api_replication_log = {
    .verb = API_GET,
    .path = "/nodes/{node}/replication/{id}/log",
    .doc = "Log of a job's last run.",
    .params = log_params,
    .returns = API_ROWS,
    .columns = log_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = log_run,
};

/* ------------------------------------------------------------------ now */

static JsonNode *
now_run(ApiCall *call, const void *data, GError **error)
{
    const NodeArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, error) : NULL;
    ReplicationJob *job =
        jobs != NULL ? find_job(call, jobs, args->id, "VM.Replicate", error) : NULL;

    if (job == NULL) {
        return NULL;
    }
    if (job->disabled) {
        q_set_error(error, Q_ERROR_CONFLICT, "job '%s' is disabled: enable it first", job->id);
        return NULL;
    }
    return replication_claim_job(cfs, job, error) && replication_request_now(job->id, error)
               ? q_json_node_string(job->id)
               : NULL;
}

const ApiMethod api_replication_schedule_now = {
    .verb = API_POST,
    .path = "/nodes/{node}/replication/{id}/schedule_now",
    .doc = "Run a job as soon as possible, regardless of its schedule.",
    .params = job_params,
    .returns = API_STRING,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = now_run,
};

const ApiMethod *const api_replication_methods[] = {
    API_SECTION_METHODS(api_replication_jobs),
    &api_replication_accept_replaced,
    &api_replication_status,
    &api_replication_job,
    &api_replication_log,
    &api_replication_job_status,
    &api_replication_schedule_now,
    &api_replication_verify,
    &api_replication_repair,
    &api_replication_run,
    &api_replication_copies,
    &api_replication_diverged,
    &api_replication_diverged_export,
    &api_replication_diverged_discard,
    &api_replication_diverged_restore,
    &api_replication_diverged_export_task,
    &api_replication_diverged_discard_task,
    NULL,
};
