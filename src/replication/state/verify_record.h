#pragma once
#include "cfs/client/client.h"
#include "replication/core/verification.h"
#include "sys/file.h"
#include "sys/paths.h"

/* Where verifications are stored. The record is in /etc/pve, so that a repair is not forgotten when
 * the VM migrates. */

#define VERIFY_RECORD_DIR "replica-verification"
#define VERIFY_RUN_DIR Q_RUN_DIR "/replication"
/* VMID.verifying has the ID of the job, as long as QEMU may have a verification's exports. */
#define VERIFY_MARKER ".verifying"
#define VERIFY_DIFFERS "the replica differs from its source; the next run repairs it"

Verification *verify_record_read(CfsClient *cfs, const ReplicationJob *job, GError **error);

/** verify_record_suspects: verification_suspects() by any job of @vmid among @jobs. */
[[nodiscard]] bool verify_record_suspects(CfsClient *cfs, GPtrArray *jobs, uint32_t vmid,
                                          const char *node);
[[nodiscard]] bool verify_record_repair_is_due(CfsClient *cfs, const ReplicationJob *job);

/** verify_record_protects: verification_protects_replica() for a job that may have been removed.
 *  Also true if the record cannot be read. */
[[nodiscard]] bool verify_record_protects(CfsClient *cfs, const char *job);

/** verify_record_awaits_run: the VM continues from a replica that had failed its verification, and
 *  @job has not run since. Its target needs that record to keep the intact disks. */
[[nodiscard]] bool verify_record_awaits_run(CfsClient *cfs, const ReplicationJob *job);

/** verify_record_update: @edit is called again if another update came first. */
typedef void (*VerifyEdit)(Verification *record, gpointer data);
bool verify_record_update(CfsClient *cfs, const ReplicationJob *job, VerifyEdit edit, gpointer data,
                          GError **error) Q_MUST_CHECK;
void verify_record_remove(CfsClient *cfs, const char *job); /* a failure is ignored */

/** verify_lock: held while a replica of @vmid is verified. Errors: Q_ERROR_BUSY */
QFileLock *verify_lock(uint32_t vmid, int wait_ms, GError **error);
char *verify_marker_path(uint32_t vmid); /* (transfer full) */

/** verify_put_status: adds the fields about verification to the status @row of @job. */
void verify_put_status(CfsClient *cfs, const ReplicationJob *job, JsonObject *row);
