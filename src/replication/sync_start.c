#include "replication/sync_start.h"
#include <string.h>
#include "cfs/queries.h"
#include "guest/operation/operation.h"
#include "replication/files.h"
#include "replication/sync_record.h"
#include "replication/sync_schedule.h"
#include "sys/clock.h"

enum { LOCK_MS = 1000, SESSION_MS = 5000, REQUEST_MS = 500, POLL_MS = 5 };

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
    g_autoptr(GHashTable) online = peer != NULL ? cfs_online_nodes(call->cfs) : NULL;

    return online != NULL && g_hash_table_contains(online, peer)
                   && sync_node_knows_twins(call->cfs, peer)
               ? g_strdup(job->id)
               : NULL;
}

static QFileLock *
expect(const GuestCall *call, bool incoming)
{
    g_autofree char *job = find_job(call, incoming);
    g_autoptr(QFileLock) lock = job != NULL ? lock_expected(call->vmid, LOCK_MS) : NULL;

    /* A rollback that starts the VM still has its disks. */
    return lock != NULL && !operation_has_journal(call->vmid, OPERATION_ROLLBACK)
                   && sync_schedule_request(job)
               ? g_steal_pointer(&lock)
               : NULL;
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

const GuestProtect sync_start_protect = { expect, attach };
