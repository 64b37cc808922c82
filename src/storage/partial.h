#pragma once
#include "storage/storage.h"

/** storage_partial_remove: deletes the partial backup archive @name of the storage @id, if it
 *  exists. Returns within seconds, also if the storage hangs. */
bool storage_partial_remove(StorageSet *set, const char *id, const char *name, GError **error);
bool storage_partial_remove_path(const char *path, GError **error); /* likewise, in a dumpdir */
