#pragma once
#include "cfs/client/client.h"
#include "guest/core/config.h"
#include "storage/storage.h"

/*
 * Tells a VM's own archives from those of a destroyed VM that had the same ID. Either the creation
 * time or the SMBIOS UUID survives what users do to a VM: a restore after a destroy keeps the UUID,
 * and a new UUID keeps the creation time.
 */

/** backup_identity: (transfer full): {"created", "uuid"} of a configuration, as far as known */
JsonObject *backup_identity(const GuestSection *section);

/** backup_identity_of_vm: (transfer full) (nullable): NULL if there is no such VM */
JsonObject *backup_identity_of_vm(CfsClient *cfs, uint32_t vmid);

/** backup_is_of_other_vm: for lists: false in case of doubt. It opens only the archives that are
 *  older than the VM. @identity: (nullable) */
bool backup_is_of_other_vm(StorageSet *set, const StorageVolume *volume, JsonObject *identity);

/**
 * backup_may_be_of_other_vm:
 * @set, @name: as for backup_archive_open()
 * @identity: (nullable)
 * @unreadable: (out) (optional): set if that is only because the archive cannot be read now
 *
 * Returns: false also if the archive is damaged, or nothing can be compared
 */
[[nodiscard]] bool backup_may_be_of_other_vm(StorageSet *set, const char *name,
                                             JsonObject *identity, GError **unreadable);

/** backup_newest_own: (nullable): the newest of @backups that is of the present VM @vmid
 *  @backups: (element-type StorageVolume): with that ID; it is sorted here */
const StorageVolume *backup_newest_own(CfsClient *cfs, StorageSet *set, uint32_t vmid,
                                       GPtrArray *backups);
