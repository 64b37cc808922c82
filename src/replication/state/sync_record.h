#pragma once
#include "guest/config/sync.h"
#include "replication/core/job.h"

/* The committed record of a synchronous job (core/sync.h): its updates, and the job's status. */

/* The status key by which a node reports that it can take part in synchronous replication. */
#define SYNC_SUPPORT_KEY "replication-sync"
#define SYNC_SUPPORT_LEVEL "2"

/** sync_wait_for_boot: waits a little for the quorate-schedd of a node that has just come online.
 */
void sync_wait_for_boot(CfsClient *cfs, const char *node);
bool sync_node_has_booted(CfsClient *cfs, const char *node);

/* Both updates fail unless the VM's run record has the start ID of @record, or both have none. */

/** sync_record_begin: Y1: commits @record as in sync, if the stored one still has @version. */
bool sync_record_begin(CfsClient *cfs, uint32_t vmid, const SyncRecord *record, uint64_t version,
                       GError **error) Q_MUST_CHECK;

/** sync_record_withdraw: Y3: commits @record as not in sync. @reason: (nullable): the stored one
 *  stays. @version: (out) (optional): for sync_record_begin() */
bool sync_record_withdraw(CfsClient *cfs, uint32_t vmid, const SyncRecord *record,
                          const char *reason, uint64_t *version, GError **error) Q_MUST_CHECK;

/** sync_job_is_active: whether @job (nullable) is to be kept in sync. */
bool sync_job_is_active(const ReplicationJob *job);
const ReplicationJob *sync_job_find_active(GPtrArray *jobs, uint32_t vmid); /* (nullable) */

/** sync_job_status: (transfer full): the record as it applies to @job now. It has a reason unless
 *  it is in sync. */
SyncRecord *sync_job_status(CfsClient *cfs, const ReplicationJob *job);

/** sync_job_needs_run: for a stopped VM: its disks have changed, or a run was requested. */
bool sync_job_needs_run(CfsClient *cfs, const ReplicationJob *job);

/** sync_job_wait: requests a session, and waits until @job is in sync or has failed again. */
bool sync_job_wait(CfsClient *cfs, const ReplicationJob *job, GError **error);

/** sync_session_lock: held by the process of the VM's session on this node. */
QFileLock *sync_session_lock(uint32_t vmid, int wait_ms, GError **error);
bool sync_session_exists(uint32_t vmid);
