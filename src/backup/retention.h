#pragma once
#include "backup/helper_priv.h"
#include "storage/core/prune.h"
#include "storage/restic/backups.h"

/* The retention after a backup, in the helper process. It applies only to the backups of the same
 * owner (storage/core/owner.h). The request has that owner as "cluster" and "job", and the IDs of
 * all jobs as "jobs". */

StorageOwner backup_retention_owner(JsonObject *request);

/** backup_retention_is_orphan: whether no job and no manual backup ever prunes those of @owner */
bool backup_retention_is_orphan(JsonObject *request, const StorageOwner *owner);

/** backup_retention_select: removes those of other owners from @backups (StorageBackup), and logs
 *  how to prune the orphans. */
void backup_retention_select(JsonObject *request, GPtrArray *backups);

/** restic_retention_mark: as restic_backups_mark(), followed by backup_retention_select() */
GPtrArray *restic_retention_mark(JsonObject *request, const StoragePrune *prune,
                                 const GPtrArray *volumes);
bool restic_retention_owns(JsonObject *request, const ResticBackup *backup);
