#pragma once
#include "base/error.h"
#include "cfs/client/constants.h"

/* The files of another cluster's config.db, for `pvecm import`. Only quorate-cfsd links SQLite, so
 * the command runs `quorate-cfsd --export` and reads its output. */

/** cfs_export: reads a private copy of @database and its write-ahead log, so neither changes.
 *  Returns: (transfer full): a value of CFS_EXPORT_TYPE */
GVariant *cfs_export(const char *database, GError **error);
