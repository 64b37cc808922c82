#pragma once
#include "base/error.h"

/* Bookmarks of zvols (label.h), for the files zfspool*.c. Ours are named like points. */

/** zfs_bookmark_replace: removes our bookmarks of @dataset, and makes one of @point (nullable). */
bool zfs_bookmark_replace(const char *dataset, const char *point, GError **error);
