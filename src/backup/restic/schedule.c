#include "backup/restic/compaction.h"
#include "guest/config/import_hold.h"
#include "storage/plugins/plugin.h"
#include "storage/restic/shared_lock.h"
#include "storage/restic/state.h"
#include "storage/restic/store.h"
#include "storage/storage.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "task/task.h"

/* The nightly verification and the weekly compaction. The first node that finds one due, and can
 * reach the storage, runs it. */

#define VERIFY_PATH "/nodes/{node}/storage/{storage}/verify"
#define NIGHT "verification-night"

constexpr int64_t DAY_S = 24 * 3600;
constexpr int64_t VERIFICATION_HOUR = 4; /* local time */

static char *
start_task(CfsClient *cfs, const char *type, const char *method, const char *storage,
           GError **error)
{
    g_autoptr(JsonObject) arguments = q_json_with_string("storage", storage);
    TaskSpec spec = {
        .type = type, .id = storage, .user = "root@pam", .method = method, .arguments = arguments
    };

    json_object_set_string_member(arguments, "node", cfs_client_node(cfs));
    return task_start(&spec, error);
}

char *
restic_compaction_start_reclaim(CfsClient *cfs, const char *storage, GError **error)
{
    return start_task(cfs, RESTIC_COMPACT_TASK, RESTIC_RECLAIM_METHOD, storage, error);
}

static void
start_scheduled(CfsClient *cfs, const char *type, const char *method, const char *storage)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *upid = start_task(cfs, type, method, storage, &error);

    if (upid == NULL) {
        q_warn("storage '%s': cannot start the task '%s', retrying tomorrow: %s", storage, type,
               error->message);
    }
}

/* Nights are numbered, so a missed one is made up as soon as a node can. A storage's first is the
 * one after it was added. */
static bool
claim_verification(CfsClient *cfs, const char *storage)
{
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(q_clock_wall_s());
    g_autoptr(JsonObject) state = restic_state_read(storage, NULL);
    bool is_ours = false;

    if (now == NULL || state == NULL) {
        return false;
    }
    int64_t local_s = g_date_time_to_unix(now) + g_date_time_get_utc_offset(now) / G_USEC_PER_SEC;
    int64_t night = (local_s - VERIFICATION_HOUR * 3600) / DAY_S;
    int64_t last = q_json_int(state, NIGHT, 0);
    if (!json_object_has_member(state, RESTIC_STATE_VERIFIED)) { /* or else at the next tick */
        Q_BEST_EFFORT(restic_state_store(cfs, storage, RESTIC_STATE_VERIFIED,
                                         q_json_node_int(g_date_time_to_unix(now)), NULL));
    }
    /* A node in another time zone may be a night ahead. A later one is from a wrong clock. */
    return last != night && last != night + 1
           && restic_state_claim(cfs, storage, NIGHT, night, &is_ours, NULL) && is_ours
           && last != 0;
}

static void
visit_storage(CfsClient *cfs, const QSection *section)
{
    const char *id = q_section_id(section);

    if (claim_verification(cfs, id)) {
        start_scheduled(cfs, "verify", "POST " VERIFY_PATH, id);
    }
    if (!q_section_get_bool(section, "append-only", false)
        && !q_section_get_bool(section, "read-only", false)
        && restic_state_claim_compaction(cfs, id, q_clock_wall_s())) {
        start_scheduled(cfs, RESTIC_COMPACT_TASK, "POST " RESTIC_COMPACT_PATH, id);
    }
}

static bool
visit_storages(JobRun *run, GError **error)
{
    if (!guest_import_check(run->cfs, NULL) || !restic_lock_check_clock(NULL)) {
        return true;
    }
    g_autoptr(StorageSet) set = storage_set_read(run->cfs, error);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : NULL;

    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);

        if (storage != NULL && restic_is_storage(storage_section(storage))
            && !storage_is_lost(storage)) {
            visit_storage(run->cfs, storage_section(storage));
        }
    }
    return set != NULL;
}

const JobRow restic_upkeep_job = {
    .name = "restic-upkeep",
    .action = "schedule verifications and compactions",
    .run = visit_storages,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = 60 * 1000,
    .deadline_ms = 5 * 60 * 1000,
};
