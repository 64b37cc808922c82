#pragma once
#include "storage/core/storage_cfg.h"

/*
 * storage_open_beneath() for code that has only the path of a volume, and must not read /etc/pve.
 * A process gets such a path from a StorageSet, so the storage.cfg that it has read last decides.
 */

/** storage_volume_untrusted_root: storage_untrusted_root_of() with the remembered configuration */
char *storage_volume_untrusted_root(const char *path);

/** storage_open_volume: @flags: as for open(); a new file is private.
 *  Returns: a descriptor, or -1 with errno */
int storage_open_volume(const char *path, int flags, GError **error);
