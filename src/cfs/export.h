#pragma once
#include "base/error.h"

/* The files of another cluster's config.db, for `pvecm import`. Only quorate-cfsd links SQLite, so
 * the command runs `quorate-cfsd --export` and reads its output. */

#define CFS_EXPORT_TYPE "a(ayay)" /* path and content of each file */
#define CFS_EXPORT_TOO_LARGE "it is larger than /etc/pve can be: 128 MiB in 262144 entries"

/** cfs_export: reads a private copy of @database and its write-ahead log, so neither changes.
 *  Returns: (transfer full): a value of CFS_EXPORT_TYPE */
GVariant *cfs_export(const char *database, GError **error);
