#pragma once
#include "replication/core/job.h"
#include "sys/file.h"

/* A host that shuts down holds this lock during the last runs of its jobs. */

QFileLock *replication_shutdown_lock(int wait_ms); /* (nullable) */

/** replication_shutdown_is_flushing: the lock is held, so the scheduler starts no run. */
bool replication_shutdown_is_flushing(void);

/** replication_shutdown_preempts: an ordinary run of @job must give way to the last runs, because
 *  it has a rate limit or reads whole disks. */
bool replication_shutdown_preempts(const ReplicationJob *job);
