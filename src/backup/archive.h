#pragma once
#include "backup/core/vma_reader.h"
#include "storage/storage.h"

/* An archive that is open for reading, with its header checked. */
typedef struct BackupArchive BackupArchive;

/**
 * backup_archive_open:
 * @set: (nullable): needed for a volume ID
 * @name: a volume ID or an absolute path; see also backup_stream_path()
 *
 * The caller has checked the permissions.
 */
BackupArchive *backup_archive_open(StorageSet *set, const char *name, GError **error);
/** backup_archive_open_unlocked: the same, and writes nothing to the storage. */
BackupArchive *backup_archive_open_unlocked(StorageSet *set, const char *name, GError **error);
/** backup_archive_open_for_vm: the same, for a VM that is to run from a restic backup.
 *  @locks: false: nothing is written to the storage */
BackupArchive *backup_archive_open_for_vm(StorageSet *set, const char *name, bool locks,
                                          GError **error);
/** backup_archive_open_damaged: the same, with RESTIC_READ_DAMAGED for a restic backup. */
BackupArchive *backup_archive_open_damaged(StorageSet *set, const char *name, GError **error);
void backup_archive_close(BackupArchive *archive);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupArchive, backup_archive_close)

VmaReader *backup_archive_reader(const BackupArchive *archive); /* borrowed */
const VmaHeader *backup_archive_header(const BackupArchive *archive);
bool backup_archive_has_sha256(const BackupArchive *archive); /* in its log */
bool backup_archive_is_restic(const BackupArchive *archive);  /* it then has no VmaReader */
struct ResticReader *backup_archive_restic(const BackupArchive *archive); /* borrowed, or NULL */

/** backup_archive_read: as vma_reader_run(), for either kind of backup */
bool backup_archive_read(BackupArchive *archive, VmaContent content, gpointer data, GError **error);

/** backup_archive_config: (transfer full): the stored VM configuration of archive @name */
char *backup_archive_config(StorageSet *set, const char *name, GError **error);

/* A task does not inherit the standard streams of the command that started it, so the command
 * passes them by a name. */
char *backup_stream_path(int fd); /* (transfer full): "/proc/PID/fd/FD" of this process */
bool backup_is_stream_path(const char *path);
int backup_stream_open(const char *path, bool writes, GError **error); /* -1 on failure */
