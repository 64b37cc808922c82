#pragma once
#include <sys/types.h>
#include "base/error.h"

/** nfs_head_read: reads the start of the file @path on @server with libnfs, as QEMU's client does.
 *  Returns: the number of bytes, or -1 */
ssize_t nfs_head_read(const char *server, const char *path, void *into, size_t length,
                      GError **error);
