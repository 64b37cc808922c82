#pragma once
#include "guest/core/config.h"
#include "storage/storage.h"

/*
 * Tells a VM's own archives from those of a destroyed VM that had the same ID. Either the creation
 * time or the SMBIOS UUID survives what users do to a VM: a restore after a destroy keeps the UUID,
 * and a new UUID keeps the creation time.
 */

/** backup_identity: (transfer full): {"created", "uuid"} of a configuration, as far as known */
JsonObject *backup_identity(const GuestSection *section);

/** backup_is_of_other_vm: false also if the archive cannot be read, or nothing can be compared.
 *  @set, @name: as for backup_archive_open(). @identity: (nullable) */
bool backup_is_of_other_vm(StorageSet *set, const char *name, JsonObject *identity);
