#include "ops/update/replicas.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "monitor/facts/facts.h"
#include "ops/update/request.h"
#include "replication/state/files.h"

enum { REQUESTED_FAILURES_MAX = 3 }; /* then the job's own backoff applies */

static JsonArray *
jobs_of(Ops *ops, const char *source, GError **error)
{
    return update_get_rows(ops, source, error, "/nodes/%s/replication", source);
}

/* A job that has not failed may be queued behind the other runs of its node. @rows: (nullable) */
static int
code_of(JsonArray *rows, const char *id)
{
    JsonObject *job = update_find_row(rows, "id", id);
    const char *state = job != NULL ? q_json_string(job, "state", "") : "error";

    return strcmp(state, "error") != 0 && update_find_row(rows, "state", "syncing") != NULL
               ? Q_ERROR_BUSY
               : Q_ERROR_CONFLICT;
}

bool
update_check_sync(Ops *ops, GError **error)
{
    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(ops->cfs, error);
    g_autoptr(GPtrArray) jobs = cluster != NULL ? monitor_jobs(cluster, error) : NULL;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const MonitorJob *job = jobs->pdata[i];

        if (job->sync && !job->in_sync) {
            g_autoptr(JsonArray) rows =
                job->source != NULL ? jobs_of(ops, job->source, NULL) : NULL;

            return q_set_error(error, code_of(rows, job->id),
                               "the synchronous job %s is not in sync: %s", job->id,
                               job->sync_reason != NULL ? job->sync_reason : "no reason");
        }
    }
    return jobs != NULL;
}

static bool
has_run(Ops *ops, const char *source, JsonObject *job, JsonObject *seen)
{
    const char *id = q_json_string(job, "id", "");

    if (!json_object_has_member(seen, id)) {
        json_object_set_object_member(seen, id, json_object_ref(job));
    }
    JsonObject *first = q_json_object(seen, id);
    if (q_json_int(job, "last_sync", 0) != q_json_int(first, "last_sync", 0)) {
        return true;
    }
    if (strcmp(q_json_string(job, "state", ""), "syncing") != 0
        && q_json_int(job, "fail_count", 0)
               < q_json_int(first, "fail_count", 0) + REQUESTED_FAILURES_MAX) {
        /* After a failure, the next call requests it again. */
        update_post(ops, source, NULL, NULL, "/nodes/%s/replication/%s/schedule_now", source, id);
    }
    return false;
}

static bool
check_source(Ops *ops, const char *source, JsonObject *seen, GError **error)
{
    g_autoptr(JsonArray) rows = jobs_of(ops, source, error);
    JsonObject *missing = NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *job = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(job, "target", ""), ops->node) == 0
            && !q_json_bool(job, "disable", false) && !json_object_has_member(job, "remove_job")
            && !json_object_has_member(job, "in-sync") && !has_run(ops, source, job, seen)) {
            missing = job;
        }
    }
    if (missing == NULL) {
        return rows != NULL;
    }
    const char *id = q_json_string(missing, "id", "");
    return q_set_error(error, code_of(rows, id), "replication job %s: %s", id,
                       q_json_string(missing, "error", "it has not run yet"));
}

bool
update_check_replicas(Ops *ops, JsonObject *seen, GError **error)
{
    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(ops->cfs, error);
    bool are_current = cluster != NULL;

    for (guint i = 0; cluster != NULL && i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        if (node->online && strcmp(node->name, ops->node) != 0
            && !check_source(ops, node->name, seen, are_current ? error : NULL)) {
            are_current = false;
        }
    }
    return are_current;
}

/* ------------------------------------------------------------------ before a reboot */

/* @what is awaited if @instance is the first one of it that this wait has seen. */
static void
note_transfer(JsonObject *seen, const char *what, const char *instance, char **awaited)
{
    if (!json_object_has_member(seen, what)) {
        json_object_set_string_member(seen, what, instance);
    }
    if (*awaited == NULL && strcmp(q_json_string(seen, what, ""), instance) == 0) {
        *awaited = g_strdup(what);
    }
}

static void
note_job(JsonObject *job, JsonArray *tasks, JsonObject *seen, char **awaited)
{
    const char *id = q_json_string(job, "id", "");

    if (strcmp(q_json_string(job, "state", ""), "syncing") == 0
        && !q_json_bool(job, "in-sync", false)) {
        g_autofree char *what = g_strconcat("replication job ", id, NULL);
        g_autofree char *run = g_strdup_printf("%" G_GINT64_FORMAT, q_json_int(job, "last_try", 0));

        note_transfer(seen, what, run, awaited);
    }
    for (guint i = 0; i < json_array_get_length(tasks); i++) {
        JsonObject *task = json_array_get_object_element(tasks, i);

        if (strcmp(q_json_string(task, "type", ""), "replverify") == 0
            && strcmp(q_json_string(task, "id", ""), id) == 0
            && !json_object_has_member(task, "endtime")) {
            g_autofree char *what = g_strconcat("the verification of job ", id, NULL);

            note_transfer(seen, what, q_json_string(task, "upid", ""), awaited);
        }
    }
}

/* Returns: (transfer full): the online nodes with a job that involves this node, as a set */
static GHashTable *
find_sources(Ops *ops, GError **error)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(ops->cfs, error);
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);

    if (jobs == NULL) {
        return NULL;
    }
    GHashTable *sources = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_autofree char *source = strcmp(job->target, ops->node) == 0
                                      ? guest_find_node(ops->cfs, job->vmid, NULL)
                                      : g_strdup(ops->node);

        if (source != NULL && g_hash_table_contains(online, source)) {
            g_hash_table_add(sources, g_steal_pointer(&source));
        }
    }
    return sources;
}

char *
update_awaited_transfer(Ops *ops, JsonObject *seen, GError **error)
{
    g_autoptr(GHashTable) set = find_sources(ops, error);
    g_autoptr(GPtrArray) sources = set != NULL ? q_sorted_keys(set) : NULL;
    g_autoptr(JsonArray) tasks =
        set != NULL ? update_get_rows(ops, ops->node, error, "/cluster/tasks") : NULL;
    g_autofree char *awaited = NULL;

    if (tasks == NULL) {
        return NULL;
    }
    for (guint i = 0; i < sources->len; i++) {
        g_autoptr(JsonArray) rows = jobs_of(ops, sources->pdata[i], error);

        if (rows == NULL) {
            q_prefix_error(
                error, "cannot read the replication jobs of %s: ", (const char *)sources->pdata[i]);
            return NULL;
        }
        for (guint k = 0; k < json_array_get_length(rows); k++) {
            JsonObject *job = json_array_get_object_element(rows, k);

            if (strcmp(sources->pdata[i], ops->node) == 0
                || strcmp(q_json_string(job, "target", ""), ops->node) == 0) {
                note_job(job, tasks, seen, &awaited);
            }
        }
    }
    return g_strdup(awaited != NULL ? awaited : "");
}
