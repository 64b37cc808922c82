#include "ha/core/lrm/lrm_invariants.h"
#include "ha/core/lrm/lrm_priv.h"

static const char *
check_lease(const Lrm *lrm)
{
    LeasePhase phase = lrm->lease.phase;

    if (lrm->has_lease != (phase == LEASE_HELD || phase == LEASE_CLOSING)
        || lrm->closing != (phase == LEASE_CLOSING)
        || lrm->ending != (phase == LEASE_ENDING || lrm->lease.doomed)) {
        return "the LRM disagrees with its last check-in about the lease";
    }
    return NULL;
}

static const char *
check_shutdown(const Lrm *lrm)
{
    if (lrm->shutdown_requested) {
        return NULL;
    }
    if (lrm->left) {
        return "the LRM exits without a request";
    }
    if (lrm->mode == HA_MODE_RESTART || lrm->mode == HA_MODE_SHUTDOWN) {
        return "the LRM announces a restart or shutdown without a request";
    }
    return NULL;
}

/* lrm_committed() tells the commits apart by their ids. */
static const char *
check_commits(const Lrm *lrm)
{
    const uint64_t ids[] = { lrm->status_commit, lrm->records_commit, lrm->marks_commit,
                             lrm->poweroffs.commit, lrm->resume_commit };

    for (size_t i = 0; i < G_N_ELEMENTS(ids); i++) {
        if (ids[i] > lrm->commits) {
            return "a commit is pending that was never sent";
        }
        for (size_t j = 0; j < i; j++) {
            if (ids[i] != 0 && ids[i] == ids[j]) {
                return "two pending commits have the same id";
            }
        }
    }
    return NULL;
}

static const char *
check_workers(const Lrm *lrm)
{
    if (lrm->workers->len == 0) {
        return NULL;
    }
    g_autoptr(GHashTable) sids = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < lrm->workers->len; i++) {
        const Worker *worker = lrm->workers->pdata[i];

        if (!g_hash_table_add(sids, worker->sid)) {
            return "a service has two workers";
        }
        if (worker->uid == NULL && worker->command != HA_STATE_REQUEST_STOP) {
            return "a worker does something other than a stop without the master's request";
        }
        /* S40: the end of a lease kills its starts. One that is abandoned resets the host. */
        if (worker->command == HA_STATE_STARTED && worker->job_id != 0 && !lrm->has_lease
            && !lrm->left) {
            return "a start is running without a lease";
        }
    }
    return NULL;
}

/* lrm_job_done() tells the jobs apart by their ids. */
static const char *
check_jobs(const Lrm *lrm)
{
    if (lrm->workers->len == 0 && g_hash_table_size(lrm->gate_jobs) == 0) {
        return NULL;
    }
    g_autoptr(GHashTable) seen = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GList) ids = g_hash_table_get_values(lrm->gate_jobs); /* all of them: in any order */

    for (guint i = 0; i < lrm->workers->len; i++) {
        ids = g_list_prepend(ids, &((Worker *)lrm->workers->pdata[i])->job_id);
    }
    for (const GList *item = ids; item != NULL; item = item->next) {
        uint64_t id = *(const uint64_t *)item->data;

        if (id > lrm->jobs) {
            return "a job is running that was never submitted";
        }
        if (id != 0 && !g_hash_table_add(seen, item->data)) {
            return "two running jobs have the same id";
        }
    }
    return NULL;
}

const char *
lrm_find_violation(const Lrm *lrm, bool all)
{
    static const struct {
        const char *(*run)(const Lrm *lrm);
        bool is_cheap;
    } checks[] = {
        { check_lease, true },    { check_shutdown, true }, { check_commits, true },
        { check_workers, false }, { check_jobs, false },
    };
    const char *violation = NULL;

    for (size_t i = 0; violation == NULL && i < G_N_ELEMENTS(checks); i++) {
        violation = all || checks[i].is_cheap ? checks[i].run(lrm) : NULL;
    }
    return violation;
}
