#pragma once
#include "cfs/client/client.h"

/* A verification cannot tell which side is damaged, so the target saves the blocks that a repair
 * overwrites. Only an administrator reads them. */

/** repair_backup_save: saves the blocks of the replica of @volid that await a repair by @job.
 *  @path, @format: its image. A failure is logged, and must not prevent the repair. */
void repair_backup_save(CfsClient *cfs, const char *job, const char *volid, const char *path,
                        const char *format);

void repair_backup_expire(int64_t now_s); /* wall clock */
