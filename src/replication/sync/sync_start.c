#include "replication/sync/sync_start.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "guest/operation/operation.h"
#include "replication/state/files.h"
#include "replication/state/sync_record.h"
#include "replication/sync/sync_schedule.h"
#include "sys/clock.h"

enum {
    LOCK_MS = 1000,
    SESSION_MS = 5000,
    CATCH_UP_MS = 20000,
    RECENT_S = 60,
    REQUEST_MS = 500,
    POLL_MS = 5
};

static QFileLock *
lock_expected(uint32_t vmid, int wait_ms)
{
    g_autofree char *path = guest_sync_path(vmid, ".expected");

    return q_file_make_dir(GUEST_SYNC_DIR, 0700, NULL) ? q_file_lock(path, wait_ms, NULL) : NULL;
}

bool
sync_start_is_expected(uint32_t vmid)
{
    g_autoptr(QFileLock) lock = lock_expected(vmid, 0);

    return lock == NULL;
}

/* (transfer full) (nullable): the ID of the VM's synchronous job, if it can get in sync soon */
static char *
find_job(const GuestCall *call, bool incoming)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(call->cfs, NULL);
    const ReplicationJob *job = jobs != NULL ? sync_job_find_active(jobs, call->vmid) : NULL;
    bool reverses = job != NULL && strcmp(job->target, cfs_client_node(call->cfs)) == 0;
    const char *peer = reverses ? job->source : job != NULL && !incoming ? job->target : NULL;
    /* A rollback that starts the VM still has its disks. */
    g_autoptr(GHashTable) online =
        peer != NULL && !operation_has_journal(call->vmid, OPERATION_ROLLBACK)
            ? cfs_online_nodes(call->cfs)
            : NULL;

    return online != NULL && g_hash_table_contains(online, peer)
                   && sync_node_has_booted(call->cfs, peer)
               ? g_strdup(job->id)
               : NULL;
}

static bool
is_just_behind(const GuestCall *call, const char *job)
{
    g_autoptr(SyncRecord) record = guest_sync_read(call->cfs, call->vmid, NULL, NULL);
    g_auto(ReplicationState) state = { 0 };

    replication_read_state(job, &state);
    return record != NULL && !record->in_sync && state.fail_count == 0
           && g_strcmp0(record->source, cfs_client_node(call->cfs)) == 0
           && g_strcmp0(record->reason, GUEST_SYNC_STARTED) == 0
           && q_clock_wall_s() - record->since_s < RECENT_S;
}

/* Only a run brings the target a snapshot of the stopped VM, and it keeps a session from beginning.
 */
static void
catch_up(const GuestCall *call)
{
    g_autofree char *job = find_job(call, false);
    int64_t requested_ms = 0, end_ms = q_clock_mono_ms() + CATCH_UP_MS;

    while (job != NULL && is_just_behind(call, job) && q_clock_mono_ms() < end_ms) {
        if (q_clock_mono_ms() - requested_ms >= REQUEST_MS) {
            requested_ms = q_clock_mono_ms();
            if (!sync_schedule_request(job)) {
                return;
            }
        }
        g_usleep((gulong)10 * POLL_MS * 1000);
    }
}

static QFileLock *
expect(const GuestCall *call, bool incoming)
{
    g_autofree char *job = find_job(call, incoming);
    g_autoptr(QFileLock) lock = job != NULL ? lock_expected(call->vmid, LOCK_MS) : NULL;

    return lock != NULL && sync_schedule_request(job) ? g_steal_pointer(&lock) : NULL;
}

/* The session of the VM's previous run may still be ending, and keep the new one from starting. */
static bool
attach(const GuestCall *call, bool incoming, GError **error)
{
    int64_t requested_ms = q_clock_mono_ms(), end_ms = requested_ms + SESSION_MS;
    g_autoptr(GError) cause = NULL;

    while (!guest_sync_ask(call->vmid, q_json_with_int("incoming", incoming), GUEST_SYNC_ANSWER_MS,
                           &cause)
           && cause->code == Q_ERROR_UNREACHABLE && q_clock_mono_ms() < end_ms) {
        g_autofree char *job =
            q_clock_mono_ms() - requested_ms >= REQUEST_MS ? find_job(call, incoming) : NULL;

        if (job != NULL) {
            sync_schedule_request(job);
            requested_ms = q_clock_mono_ms();
        }
        g_clear_error(&cause);
        g_usleep((gulong)POLL_MS * 1000);
    }
    return cause == NULL || q_propagate_error(error, &cause);
}

const GuestProtect sync_start_protect = { catch_up, expect, attach };
