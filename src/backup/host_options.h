#pragma once
#include "base/json.h"
#include "guest/core/config.h"
#include "storage/storage.h"

/*
 * The options of a VM that give it access to its host, such as `args`. Anyone who can write to an
 * untrusted storage can put them into an archive. So a restore from there accepts only the values
 * that the cluster has recorded for that VM (storage/files/approvals.h).
 */

/** backup_add_host_options: adds those of @section to @approvals */
void backup_add_host_options(JsonObject *approvals, uint32_t vmid, const GuestSection *section);

/** backup_record_host_options: for each backup, since its archive may be copied to a share later.
 *  A failure is logged: root can approve the archive instead. */
void backup_record_host_options(CfsClient *cfs, uint32_t vmid, const GuestSection *section);

uint32_t backup_archive_vmid(const char *archive); /* by its name; 0 if that has none */

/** backup_check_host_option: whether @key of @section can be restored from @archive.
 *  Errors: Q_ERROR_DENIED, with the command that approves the archive */
[[nodiscard]] bool backup_check_host_option(CfsClient *cfs, StorageSet *set, const char *archive,
                                            const GuestSection *section, const char *key,
                                            GError **error);
