#pragma once
#include "cfs/client.h"

/* Common questions to cfsd, on top of client.h. */

/** cfs_read_or_empty: as cfs_read(), but a missing file is "" with the version CFS_ABSENT. */
char *cfs_read_or_empty(CfsClient *client, const char *path, uint64_t *version, GError **error);

/* These treat an error of cfsd as "unknown node". */
GHashTable *cfs_online_nodes(CfsClient *client);             /* (transfer full): a set of names */
char *cfs_node_address(CfsClient *client, const char *node); /* (transfer full) (nullable) */
