#pragma once
#include "base/error.h"

/*
 * storage_open_beneath() for code that has only the path of a volume, and must not read /etc/pve.
 * A process gets such a path from a StorageSet, so the storage.cfg that it has read last decides.
 */

/** storage_remember_config: called by storage_set_read(). @text: (nullable) */
void storage_remember_config(const char *text);

/** storage_open_volume: @flags: as for open(). Returns: a descriptor, or -1 */
int storage_open_volume(const char *path, int flags, GError **error);
