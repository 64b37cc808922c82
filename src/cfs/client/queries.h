#pragma once
#include "cfs/client/client.h"

/* Common questions to cfsd, on top of client.h. */

/** cfs_read_or_empty: as cfs_read(), but a missing file is "" with the version CFS_ABSENT. */
char *cfs_read_or_empty(CfsClient *client, const char *path, uint64_t *version, GError **error);

/** cfs_try_mkdir: makes @path, which may exist. A failure shows when it is written to. */
void cfs_try_mkdir(CfsClient *client, const char *path);

/** cfs_runs_find: (nullable): the record of @vmid in @runs, a result of cfs_runs() */
const CfsRun *cfs_runs_find(GPtrArray *runs, uint32_t vmid);

/* These treat an error of cfsd as "unknown node". */
GHashTable *cfs_online_nodes(CfsClient *client);               /* (transfer full): a set of names */
bool cfs_node_is_removed(CfsClient *client, const char *node); /* but this: false */
char *cfs_node_address(CfsClient *client, const char *node);   /* (transfer full) (nullable) */
