#pragma once
#include "storage/core/owner.h"
#include "storage/files/files.h"
#include "storage/storage.h"

/* What stands beside a backup: a text of its owner's, and that it must not be deleted. */

/** storage_backup_note: @notes "" removes them. Errors: Q_ERROR_INVALID for what is no backup */
bool storage_backup_note(StorageSet *set, const char *volid, const char *notes, GError **error);
/** storage_backup_protect: Errors: Q_ERROR_CONFLICT: `max-protected-backups` of the guest are */
bool storage_backup_protect(StorageSet *set, const char *volid, bool on, GError **error);

/** storage_backup_owner: of the archive with the log @log_path (nullable); none without that */
StorageOwner storage_backup_owner(Files *files, const char *log_path);
