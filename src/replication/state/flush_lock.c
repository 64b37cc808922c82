#include "replication/state/flush_lock.h"
#include "replication/state/files.h"
#include "sys/file_shared.h"
#include "sys/paths.h"

#define FLUSH_LOCK Q_RUN_DIR "/replication-flush.lock"

QFileLock *
replication_shutdown_lock(int wait_ms)
{
    return q_file_lock(FLUSH_LOCK, wait_ms, NULL);
}

bool
replication_shutdown_is_flushing(void)
{
    g_autoptr(GError) error = NULL;

    q_file_unlock(q_file_lock_shared(FLUSH_LOCK, 0, &error));
    return g_error_matches(error, Q_ERROR, Q_ERROR_BUSY);
}

bool
replication_shutdown_preempts(const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };

    if (!replication_shutdown_is_flushing()) {
        return false;
    }
    replication_read_state(job->id, &state);
    return job->rate_mb_s > 0 || state.reads_all;
}
