#pragma once
#include "block/image.h"

/* The content of a disk as its VM sees it. A raw file or device is accessed directly, everything
 * else through QEMU's NBD server. */
typedef struct BackupDisk BackupDisk;

/** backup_disk_open: an image that no VM has open. Its format is never probed. */
BackupDisk *backup_disk_open(const char *path, const char *format, bool writable, GError **error);
BackupDisk *backup_disk_of(ReplicationImage *image); /* takes @image */
void backup_disk_close(BackupDisk *disk);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupDisk, backup_disk_close)

uint64_t backup_disk_size(const BackupDisk *disk);
ReplicationImage *backup_disk_image(const BackupDisk *disk); /* borrowed: of backup_disk_of() */

/** backup_disk_map: @flags: (out): REPLICATION_HAS_DATA is clear for those of the @count clusters
 *  from @first on that are holes */
bool backup_disk_map(BackupDisk *disk, uint64_t first, size_t count, uint8_t *flags,
                     GError **error);

/** backup_disk_map_changed: likewise, but only for the clusters that have REPLICATION_CHANGED in
 *  @flags (inout). The others are not read, and may have been released. */
bool backup_disk_map_changed(BackupDisk *disk, uint64_t first, size_t count, uint8_t *flags,
                             GError **error);

/** backup_disk_release: the bytes from @offset up to @end will not be read, as after
 *  backup_disk_passed(). */
void backup_disk_release(BackupDisk *disk, uint64_t offset, uint64_t end);

/** backup_disk_begin_pass: the disk is read once from start to end, by backup_disk_map() and then
 *  backup_disk_read() for exactly the clusters with data. @deep: as for read_ahead_new() */
void backup_disk_begin_pass(BackupDisk *disk, bool deep);

/** backup_disk_passed: all before @offset is archived. A captured disk saves it no longer, and
 *  cannot read it again, except for its first cluster. */
void backup_disk_passed(BackupDisk *disk, uint64_t offset);
void backup_disk_end_pass(BackupDisk *disk);

/** backup_disk_read: bytes past the end of the disk read as zeros. */
bool backup_disk_read(BackupDisk *disk, void *buffer, size_t length, uint64_t offset,
                      GError **error);

/** backup_disk_write: @bytes: (nullable): NULL writes zeros */
bool backup_disk_write(BackupDisk *disk, const void *bytes, size_t length, uint64_t offset,
                       GError **error) Q_MUST_CHECK;
bool backup_disk_flush(BackupDisk *disk, GError **error) Q_MUST_CHECK;
