#pragma once
#include "cfs/client/client.h"
#include "storage/core/storage_cfg.h"

/* Why a backup would not bring a VM's data back. These words are stored. */

#define BACKUP_WITHOUT_DISKS "backup-without-disks"
#define BACKUP_ON_SAME_NODE "backup-on-same-node"

/** backup_weakness: (nullable): one of those, for a backup of the VM as it is configured now.
 *  @node: (nullable): this one. @is_shared: the backup's storage */
const char *backup_weakness(CfsClient *cfs, const StorageConfig *storages, const char *node,
                            uint32_t vmid, bool is_shared);

/** backup_storage_is_shared: @id: (nullable): NULL for a plain directory */
bool backup_storage_is_shared(const StorageConfig *storages, const char *id);
