#include "replication/core/job_health.h"

int64_t
replica_row_time_s(JsonObject *row)
{
    return q_json_int(row, "time", q_json_int(row, "partial_time", 0));
}

char *
replica_row_problem(JsonObject *row)
{
    const char *outdated = q_json_string(row, "outdated", NULL);
    const char *doubt = q_json_string(row, "doubt", NULL);

    if (q_json_int(row, "time", 0) == 0) {
        return g_strdup(q_json_string(row, "why", "it is incomplete"));
    }
    return doubt == NULL && outdated != NULL ? g_strdup_printf("it predates %s", outdated)
                                             : g_strdup(doubt);
}

static bool
has_session(const JobEvidence *evidence)
{
    return g_strcmp0(evidence->session, q_json_string(evidence->row, "session", NULL)) == 0;
}

/* The target has just confirmed a replica, and its row is still the one from before. */
static bool
awaits_publication(const JobEvidence *evidence)
{
    if (ABS(evidence->now_s - evidence->confirmed_s) > JOB_HEALTH_GRACE_S) {
        return false;
    }
    return evidence->row == NULL
           || (evidence->session != NULL
                   ? !has_session(evidence)
                   : replica_row_time_s(evidence->row) < evidence->run_start_s);
}

static char *
loss_problem(const JobEvidence *evidence)
{
    const DataHistory *history = evidence->history;
    DataPosition position = data_position_parse(q_json_string(evidence->row, "position", NULL));
    int64_t scheduled_s =
        q_json_int(evidence->row, "max_loss", -1); /* negative: accepted as it is */
    int64_t limit_s =
        scheduled_s < 0 || evidence->max_loss_s == 0 ? scheduled_s : evidence->max_loss_s;

    if (evidence->session != NULL) {
        return has_session(evidence) ? NULL : g_strdup("it is not the one that was in sync");
    }
    if (history != NULL && data_is_current(history, position)) {
        return NULL;
    }
    if (history != NULL
        && data_compare(history, position, data_position_final(data_history_head(history)))
               == DATA_DIVERGED) {
        return g_strdup("it has diverged from the VM's disks");
    }
    return limit_s >= 0 && evidence->now_s - replica_row_time_s(evidence->row) > limit_s
               ? g_strdup_printf("it is older than the allowed %" G_GINT64_FORMAT " s", limit_s)
               : NULL;
}

char *
job_health_problem(const JobEvidence *evidence)
{
    if (!evidence->online) {
        return g_strdup_printf("node '%s' is offline", evidence->target);
    }
    if (awaits_publication(evidence)) {
        return NULL;
    }
    if (evidence->row == NULL) {
        return g_strdup_printf("node '%s' reports no replica", evidence->target);
    }
    g_autofree char *why = replica_row_problem(evidence->row);
    why = why != NULL ? why : loss_problem(evidence);
    return why != NULL ? g_strdup_printf("replica on node '%s': %s", evidence->target, why) : NULL;
}
