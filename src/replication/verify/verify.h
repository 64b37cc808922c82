#pragma once
#include "replication/source/run.h"

/* Comparing a replica with its source: docs/guide/replica-verification.md. */

#define VERIFY_STREAM "/replica-verification/"

/** verify_job: on the VM's node. Records and notifies its result. Fails if the replica differs. */
[[nodiscard]] bool verify_job(const ReplicationRun *run, GError **error);

/** verify_request_repair: on the VM's node: the next run, which begins now, tries the repair again.
 *  @force: it keeps no copy of the replica. Errors: Q_ERROR_NOT_FOUND: nothing awaits a repair */
[[nodiscard]] bool verify_request_repair(CfsClient *cfs, const ReplicationJob *job, bool force,
                                         GError **error);

/** verify_clean_up: removes from QEMU what killed verifications have left.
 *  Returns: whether a verification is running on this node */
[[nodiscard]] bool verify_clean_up(CfsClient *cfs);

/** verify_receive_main: the target's process, on @connection. It only reads, and takes no
 *  lock, so it delays neither a synchronous session nor a recovery. */
int verify_receive_main(const char *job, const char *source, GIOStream *connection);
