#pragma once
#include "cfs/client/client.h"

/**
 * cfs_snapshot:
 * @wanted: (nullable): selects paths
 *
 * Reads files as they all were at one moment, without blocking writers. For root; needs no quorum.
 *
 * Returns: (transfer full): path -> GBytes; NULL with Q_ERROR_BUSY if they change too fast
 */
GHashTable *cfs_snapshot(CfsClient *cfs, bool (*wanted)(const char *path), GError **error);
