#include "replication/jobs/job_status.h"
#include <string.h>
#include "base/property_string.h"
#include "cfs/client/constants.h"
#include "cfs/client/queries.h"
#include "guest/config/branches.h"
#include "ha/core/model/copies.h"
#include "replication/replica/copy_reports.h"
#include "replication/core/job_health.h"
#include "replication/state/files.h"
#include "replication/jobs/schedule.h"
#include "replication/state/sync_record.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"

enum { TEXT_MAX = 200 }; /* characters of a message that are published */

struct JobStatusReader {
    CfsClient *cfs;
    CopyReports *reports;
    QSectionConfig *resources; /* of HA */
};

JobStatusReader *
job_status_reader_new(CfsClient *cfs, GError **error)
{
    g_autofree char *resources = cfs_read_or_empty(cfs, "ha/resources.cfg", NULL, error);
    CopyReports *reports = resources != NULL ? copy_reports_new(cfs, error) : NULL;

    if (reports == NULL) {
        return NULL;
    }
    JobStatusReader reader = { cfs, reports, q_section_config_parse(resources) };
    return g_memdup2(&reader, sizeof reader);
}

void
job_status_reader_free(JobStatusReader *reader)
{
    if (reader != NULL) {
        copy_reports_free(reader->reports);
        q_section_config_free(reader->resources);
        g_free(reader);
    }
}

/* `max-loss 0` is not an age: it asks for a synchronous job. */
static int64_t
max_loss_s(const JobStatusReader *reader, const char *vmid)
{
    const QSection *section = q_section_config_find(reader->resources, vmid);
    int64_t seconds = HA_LOSS_AUTO;

    return section != NULL && ha_loss_parse(q_section_get(section, "max-loss", "auto"), &seconds)
                   && seconds != HA_LOSS_ZERO
               ? seconds
               : 0;
}

/* @sync: (nullable) */
static char *
find_problem(JobStatusReader *reader, const ReplicationJob *job, const ReplicationState *state,
             const SyncRecord *sync)
{
    g_autofree char *vmid = g_strdup_printf("%u", job->vmid);
    JsonObject *rows = copy_reports_live(reader->reports, job->target, REPLICATION_STATUS_KEY);
    g_autoptr(DataHistory) history = guest_branches_read(reader->cfs, job->vmid, NULL, NULL);
    g_autoptr(Verification) verification = verify_record_read(reader->cfs, job, NULL);
    bool in_sync = sync != NULL && sync->in_sync;

    if (verification != NULL && verification_needs_repair(verification)) {
        char *remedy = verification_remedy(verification, job);

        return remedy != NULL ? remedy : g_strdup(VERIFY_DIFFERS);
    }
    return job_health_problem(&(JobEvidence){
        .target = job->target,
        .online = copy_reports_is_online(reader->reports, job->target),
        .row = rows != NULL ? q_json_object(rows, vmid) : NULL,
        .history = history,
        .session = in_sync ? sync->session : NULL,
        .run_start_s = state->last_sync_s,
        .confirmed_s = in_sync ? sync->since_s : state->last_sync_s + (int64_t)state->duration_s,
        .max_loss_s = max_loss_s(reader, vmid),
        .now_s = q_clock_wall_s(),
    });
}

static void
put_sync(const SyncRecord *sync, const char *problem, JsonObject *row)
{
    bool is_contradicted = sync->in_sync && problem != NULL;

    json_object_set_int_member(row, "sync", 1);
    json_object_set_int_member(row, "in-sync", sync->in_sync && !is_contradicted);
    q_json_set_optional(row, "sync-reason", is_contradicted ? problem : sync->reason);
    if (sync->since_s > 0 && !is_contradicted) {
        json_object_set_int_member(row, "sync-since", sync->since_s);
    }
}

static void
put_durability(JobStatusReader *reader, const ReplicationJob *job, JsonObject *row)
{
    g_autofree char *vmid = g_strdup_printf("%u", job->vmid);
    JsonObject *replica = q_json_object(
        copy_reports_last(reader->reports, job->target, REPLICATION_STATUS_KEY), vmid);

    q_json_set_optional(row, "not-durable",
                        replica != NULL ? q_json_string(replica, "not_durable", NULL) : NULL);
}

void
job_status_put(JobStatusReader *reader, const ReplicationJob *job, const ReplicationState *state,
               JsonObject *row)
{
    g_autoptr(SyncRecord) sync = job->sync ? sync_job_status(reader->cfs, job) : NULL;
    g_autofree char *problem = find_problem(reader, job, state, sync);
    bool is_ok = problem == NULL && (sync == NULL || sync->in_sync);

    json_object_set_string_member(row, "state",
                                  replication_is_running(state) ? "syncing"
                                  : state->error != NULL        ? "error"
                                  : state->last_sync_s == 0     ? "pending"
                                  : is_ok                       ? "ok"
                                                                : "degraded");
    q_json_set_optional(row, "replica-problem", problem);
    if (sync != NULL) {
        put_sync(sync, problem, row);
        put_durability(reader, job, row);
    }
}

/* ------------------------------------------------------------------ the status key */

/* A verification changes nothing else in the row, and only a changed row becomes an event. */
static void
put_verification(JobStatusReader *reader, const ReplicationJob *job, JsonObject *row)
{
    g_autoptr(Verification) record = verify_record_read(reader->cfs, job, NULL);

    if (record != NULL && verification_state(record) != NULL) {
        json_object_set_string_member(row, "verify-state", verification_state(record));
        json_object_set_int_member(row, "last-verify", record->started_s);
    }
}

static JsonObject *
published_row(JobStatusReader *reader, const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };
    JsonObject *row = q_json_with_string("id", job->id);

    replication_read_state(job->id, &state);
    json_object_set_int_member(row, "guest", job->vmid);
    json_object_set_string_member(row, "source", cfs_client_node(reader->cfs));
    json_object_set_string_member(row, "target", job->target);
    json_object_set_int_member(row, "last_sync", state.last_sync_s);
    json_object_set_int_member(row, "last_try", state.last_try_s);
    json_object_set_int_member(row, "fail_count", state.fail_count);
    if (state.error != NULL) {
        g_autofree char *valid = g_utf8_make_valid(state.error, -1);
        g_autofree char *begin =
            g_utf8_substring(valid, 0, MIN(g_utf8_strlen(valid, -1), TEXT_MAX));
        json_object_set_string_member(row, "error", begin);
    }
    job_status_put(reader, job, &state, row);
    put_verification(reader, job, row);
    return row;
}

static void
remove_messages(JsonArray *rows, guint index, JsonNode *row, gpointer data)
{
    static const char *const names[] = { "error",        "replica-problem", "sync-reason",
                                         "verify-error", "not-durable",     "verify-state",
                                         "last-verify" };

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        json_object_remove_member(json_node_get_object(row), names[i]);
    }
}

/* Migrations can bring more jobs to a node than may be created there. */
static void
keep_worst(JsonArray *rows)
{
    static const char *const expendable[] = { "ok syncing", "pending", "degraded", "error" };

    for (size_t n = 0; n < G_N_ELEMENTS(expendable); n++) {
        for (guint i = json_array_get_length(rows);
             i-- > 0 && json_array_get_length(rows) > REPLICATION_JOBS_MAX;) {
            JsonObject *row = json_array_get_object_element(rows, i);

            if (q_is_word_of(expendable[n], q_json_string(row, "state", ""))) {
                json_array_remove_element(rows, i);
            }
        }
    }
}

void
job_status_publish(CfsClient *cfs, GPtrArray *jobs)
{
    g_autoptr(JobStatusReader) reader = jobs->len > 0 ? job_status_reader_new(cfs, NULL) : NULL;
    JsonArray *rows = json_array_new();
    g_autoptr(JsonNode) list = q_json_node_array(rows);

    for (guint i = 0; i < jobs->len; i++) {
        if (reader == NULL) {
            return; /* the next tick retries */
        }
        json_array_add_object_element(rows, published_row(reader, jobs->pdata[i]));
    }
    g_autofree char *text = q_json_text(list, Q_JSON_COMPACT);
    if (strlen(text) > (size_t)CFS_STATUS_VALUE_MAX) {
        json_array_foreach_element(rows, remove_messages, NULL);
        g_free(text);
        text = q_json_text(list, Q_JSON_COMPACT);
    }
    if (strlen(text) > (size_t)CFS_STATUS_VALUE_MAX) {
        keep_worst(rows);
        g_free(text);
        text = q_json_text(list, Q_JSON_COMPACT);
    }
    copy_reports_publish(cfs, REPLICATION_JOBS_KEY, text);
}
