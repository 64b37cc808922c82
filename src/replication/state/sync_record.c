#include "replication/state/sync_record.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "replication/state/files.h"
#include "sys/clock.h"

#define NOT_YET "the replica has not been synchronized yet"

enum { POLL_MS = 200, SESSION_WAIT_MS = 15000, BOOT_WAIT_MS = 3000 };

bool
sync_node_has_booted(CfsClient *cfs, const char *node)
{
    g_autofree char *value = cfs_status_get(cfs, node, SYNC_SUPPORT_KEY, NULL);

    return value != NULL && *value != '\0';
}

void
sync_wait_for_boot(CfsClient *cfs, const char *node)
{
    for (int waited_ms = 0; waited_ms < BOOT_WAIT_MS; waited_ms += POLL_MS) {
        if (sync_node_has_booted(cfs, node)) {
            break;
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

static CfsTxn *
update_to(uint32_t vmid, const SyncRecord *record)
{
    g_autofree char *path = sync_record_path(vmid), *text = sync_record_text(record);
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_run(txn, vmid, record->start_id);
    cfs_txn_write(txn, path, text);
    return txn;
}

bool
sync_record_begin(CfsClient *cfs, uint32_t vmid, const SyncRecord *record, uint64_t version,
                  GError **error)
{
    g_autofree char *path = sync_record_path(vmid);
    SyncRecord next = *record;

    next.in_sync = true;
    next.reason = NULL;
    next.since_s = q_clock_wall_s();
    CfsTxn *txn = update_to(vmid, &next);
    cfs_txn_if_version(txn, path, version);
    return cfs_txn_commit(cfs, txn, NULL, error);
}

static bool
read_own_version(CfsClient *cfs, uint32_t vmid, const SyncRecord *record, uint64_t *version,
                 GError **error)
{
    g_autoptr(SyncRecord) stored = guest_sync_read(cfs, vmid, version, error);

    return stored != NULL
           && (g_strcmp0(stored->session, record->session) == 0
               || q_set_error(error, Q_ERROR_CONFLICT, "VM %u was started meanwhile", vmid));
}

bool
sync_record_withdraw(CfsClient *cfs, uint32_t vmid, const SyncRecord *record, const char *reason,
                     uint64_t *version, GError **error)
{
    uint64_t stored_version = CFS_ABSENT;
    g_autoptr(SyncRecord) stored = guest_sync_read(cfs, vmid, &stored_version, error);
    SyncRecord next = *record;

    if (stored == NULL) {
        return false;
    }
    if (stored_version == CFS_ABSENT) {
        cfs_try_mkdir(cfs, "ha");
        cfs_try_mkdir(cfs, SYNC_RECORD_DIR);
    }
    if (reason == NULL) {
        reason = stored->reason != NULL ? stored->reason
                 : stored->in_sync      ? "the replica is being updated"
                                        : NOT_YET;
    }
    sync_record_end(stored, reason, q_clock_wall_s());
    next.in_sync = false;
    next.reason = stored->reason;
    next.since_s = stored->since_s;
    return cfs_txn_commit(cfs, update_to(vmid, &next), NULL, error)
           && (version == NULL || read_own_version(cfs, vmid, record, version, error));
}

bool
sync_job_is_active(const ReplicationJob *job)
{
    return job != NULL && job->sync && !job->disabled && job->remove_job == NULL;
}

const ReplicationJob *
sync_job_find_active(GPtrArray *jobs, uint32_t vmid)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == vmid && sync_job_is_active(job)) {
            return job;
        }
    }
    return NULL;
}

static bool
applies(CfsClient *cfs, const SyncRecord *record, const ReplicationJob *job)
{
    g_autofree char *owner = guest_find_node(cfs, job->vmid, NULL);

    return g_strcmp0(record->job, job->id) == 0
           && sync_record_holds(
               record,
               &(SyncFacts){ .owner = owner, .node = job->target, .session = record->session });
}

SyncRecord *
sync_job_status(CfsClient *cfs, const ReplicationJob *job)
{
    g_autoptr(GError) error = NULL;
    SyncRecord *record = guest_sync_read(cfs, job->vmid, NULL, &error);
    const char *reason = NULL;

    if (record == NULL) {
        record = sync_record_parse(NULL);
        reason = error->message;
    } else if (!sync_job_is_active(job)) {
        reason = job->fault != NULL ? "the job has a faulty line"
                 : job->disabled    ? "the job is disabled"
                                    : "the job is being removed";
    } else if (record->in_sync && !applies(cfs, record, job)) {
        reason = "the VM is on another node now";
    } else if (!record->in_sync && record->reason == NULL) {
        reason = NOT_YET;
    }
    if (reason != NULL) {
        sync_record_end(record, reason, 0);
    }
    return record;
}

bool
sync_job_needs_run(CfsClient *cfs, const ReplicationJob *job)
{
    g_autoptr(SyncRecord) record = sync_job_status(cfs, job);
    g_auto(ReplicationState) state = { 0 };

    replication_read_state(job->id, &state);
    return !record->in_sync || state.last_try_s == 0;
}

bool
sync_job_wait(CfsClient *cfs, const ReplicationJob *job, GError **error)
{
    int64_t end_ms = q_clock_mono_ms() + SESSION_WAIT_MS;

    for (bool requested = false;; requested = true) {
        g_autoptr(SyncRecord) record = sync_job_status(cfs, job);
        g_auto(ReplicationState) state = { 0 };

        if (record->in_sync || (!requested && !replication_request_now(job->id, error))) {
            return record->in_sync;
        }
        bool is_running = sync_session_exists(job->vmid);
        replication_read_state(job->id, &state);
        bool has_failed = state.last_try_s != 0 && state.error != NULL;
        end_ms = is_running ? q_clock_mono_ms() + SESSION_WAIT_MS : end_ms;
        if (!is_running && (has_failed || q_clock_mono_ms() > end_ms)) {
            return q_set_error(error, Q_ERROR_IO, "job '%s' is not in sync: %s", job->id,
                               has_failed ? state.error : record->reason);
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

QFileLock *
sync_session_lock(uint32_t vmid, int wait_ms, GError **error)
{
    g_autofree char *path = guest_sync_path(vmid, ".session");

    return q_file_make_dir(GUEST_SYNC_DIR, 0700, error) ? q_file_lock(path, wait_ms, error) : NULL;
}

bool
sync_session_exists(uint32_t vmid)
{
    g_autoptr(QFileLock) lock = sync_session_lock(vmid, 0, NULL);

    return lock == NULL;
}
