#pragma once
#include "base/error.h"
#include "sys/paths.h"

/*
 * A raw volume as a file, for what others than QEMU's own drivers read or write. On NFS and Ceph
 * without the kernel's help there is none: there QEMU's storage daemon lends one, by FUSE, for as
 * long as this is open.
 */
typedef struct VolumeFile VolumeFile;

#define VOLUME_FILE_EXPORT Q_RUN_DIR "/volume" /* in the daemon's mount namespace */

/** volume_file_open: @path: where the volume is, as storage_path() says it */
VolumeFile *volume_file_open(const char *path, bool writable, GError **error);
int volume_file_fd(const VolumeFile *file); /* borrowed from @file */
bool volume_file_sync(VolumeFile *file, GError **error) Q_MUST_CHECK;
void volume_file_close(VolumeFile *file); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VolumeFile, volume_file_close)
