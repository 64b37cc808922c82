#pragma once
#include "base/error.h"

enum { ZFS_MAGIC = 0x2fc12fc1 }; /* statfs(2) */

/**
 * replication_image_seal:
 * @path: an image that nothing writes to any more
 *
 * As replication_image_sync(), and the image's mark (replication_image_mark()) also stays the same
 * after a power cut. This may change the file's ctime.
 */
bool replication_image_seal(const char *path, GError **error);
