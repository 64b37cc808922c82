#pragma once
#include "backup/restic/upkeep.h"

/* Compaction: `restic prune` for each repository of a storage, in a task. It frees the data that no
 * backup uses. A repository that fails does not keep the others from their turn. */

#define RESTIC_RECLAIM_METHOD "restic_reclaim"

bool restic_compaction_run(const ResticUpkeep *upkeep, GError **error);

/** restic_compaction_reclaim: for a backup that waits for space. It skips the repositories that
 *  other backups or restores are using. */
bool restic_compaction_reclaim(const ResticUpkeep *upkeep, GError **error);

/** restic_compaction_start_reclaim: starts that as a task. Returns: (transfer full): its UPID */
char *restic_compaction_start_reclaim(CfsClient *cfs, const char *storage, GError **error);

/** restic_compaction_reserve: keeps some space in a directory, if there is room. A compaction
 *  releases it on a full file system, as it must write a lock and an index before it can delete. */
void restic_compaction_reserve(const QSection *section);
