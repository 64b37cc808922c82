#pragma once
#include "cfs/client/client.h"
#include "storage/core/owner.h"
#include "storage/storage.h"

/* Whose the listed backups of one storage are: their owner, and whether they are of the VM that
 * has their ID now. */
typedef struct BackupOrigins BackupOrigins;

/** backup_origins_new: the arguments must outlive the result. @section: of the storage */
BackupOrigins *backup_origins_new(CfsClient *cfs, StorageSet *set, const QSection *section,
                                  GError **error);
void backup_origins_free(BackupOrigins *origins);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupOrigins, backup_origins_free)

const char *backup_origins_cluster(const BackupOrigins *origins); /* the ID of this cluster */

/** backup_origins_owner: a restic backup that records no owner, in a repository with the name of
 *  another cluster, has that name as its cluster. */
StorageOwner backup_origins_owner(BackupOrigins *origins, const StorageVolume *volume);

/* As backup_is_of_other_vm() and backup_may_be_of_other_vm(). */
bool backup_origins_is_other_vm(BackupOrigins *origins, const StorageVolume *volume);
[[nodiscard]] bool backup_origins_may_be_other_vm(BackupOrigins *origins,
                                                  const StorageVolume *volume);

/** backup_origins_describe: adds "owner" and "other-vm" to @row if @volume is a VM's backup.
 *  @origins: (nullable) */
void backup_origins_describe(BackupOrigins *origins, const StorageVolume *volume, JsonObject *row);
