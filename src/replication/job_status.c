#include "replication/job_status.h"
#include "replication/copy_reports.h"
#include "replication/files.h"
#include "replication/schedule.h"
#include "replication/sync_record.h"

enum { ERROR_MAX = 200 }; /* characters that are published */

static JsonObject *
job_status(const ReplicationJob *job, const char *node)
{
    g_auto(ReplicationState) state = { 0 };
    JsonObject *row = json_object_new();

    replication_read_state(job->id, &state);
    json_object_set_string_member(row, "id", job->id);
    json_object_set_int_member(row, "guest", job->vmid);
    json_object_set_string_member(row, "source", node);
    json_object_set_string_member(row, "target", job->target);
    json_object_set_string_member(row, "state",
                                  replication_is_running(&state) ? "syncing"
                                  : state.error != NULL          ? "error"
                                  : state.last_sync_s > 0        ? "ok"
                                                                 : "pending");
    json_object_set_int_member(row, "last_sync", state.last_sync_s);
    json_object_set_int_member(row, "last_try", state.last_try_s);
    json_object_set_int_member(row, "fail_count", state.fail_count);
    if (state.error != NULL) {
        g_autofree char *valid = g_utf8_make_valid(state.error, -1);
        g_autofree char *begin =
            g_utf8_substring(valid, 0, MIN(g_utf8_strlen(valid, -1), ERROR_MAX));
        json_object_set_string_member(row, "error", begin);
    }
    return row;
}

void
job_status_publish(CfsClient *cfs, GPtrArray *jobs)
{
    JsonArray *rows = json_array_new();
    g_autoptr(JsonNode) list = q_json_node_array(rows);

    for (guint i = 0; i < jobs->len; i++) {
        JsonObject *row = job_status(jobs->pdata[i], cfs_client_node(cfs));

        sync_job_put_status(cfs, jobs->pdata[i], row);
        json_array_add_object_element(rows, row);
    }
    g_autofree char *text = q_json_text(list, Q_JSON_COMPACT);
    copy_reports_publish(cfs, REPLICATION_JOBS_KEY, text);
}
