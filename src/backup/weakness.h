#pragma once
#include "guest/core/config.h"
#include "storage/core/storage_cfg.h"

/* Why a backup would not bring a VM's data back. These words are stored. */

#define BACKUP_WITHOUT_DISKS "backup-without-disks"
#define BACKUP_ON_SAME_NODE "backup-on-same-node"
#define BACKUP_ON_SAME_STORAGE "backup-on-same-storage"

/** backup_weakness: (nullable): one of those, for a backup of @config (nullable) to the storage
 *  @target, which is NULL for a plain directory */
const char *backup_weakness(const GuestConfig *config, const StorageConfig *storages,
                            const char *target);

/** backup_storage_is_shared: @id: (nullable): NULL for a plain directory */
bool backup_storage_is_shared(const StorageConfig *storages, const char *id);
