#pragma once
#include "guest/core/config.h"

/* How far the copy of one disk has come, for the log of a migration or a job's status:
 * "drive-scsi0: transferred 1.0 GiB of 4.0 GiB (25.00%) in 10s". */
typedef struct ReplicationProgress ReplicationProgress;

ReplicationProgress *replication_progress_new(const GuestConfig *config, const char *volid,
                                              void (*say)(const char *line, gpointer data),
                                              gpointer data);

/** replication_progress_tell: says it now and then, and when all is done. @progress: (nullable) */
void replication_progress_tell(ReplicationProgress *progress, uint64_t done_bytes,
                               uint64_t all_bytes);

void replication_progress_free(ReplicationProgress *progress);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ReplicationProgress, replication_progress_free)
