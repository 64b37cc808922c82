#pragma once
#include "cfs/client/client.h"
#include "replication/core/replica.h"
#include "storage/storage.h"
#include "sys/process.h"

/* A qcow2 image with damaged metadata cannot be repaired by writing blocks to it. It is set aside
 * as diverged data, and the next run transfers the disk in full.
 * @limits: (nullable): as for storage_image_is_damaged() */

/** damaged_set_aside: the damaged images of @replica. The caller has its lock, and has closed them.
 *  Returns: (transfer full) (nullable): what has become of them; NULL if there is none */
char *damaged_set_aside(CfsClient *cfs, StorageSet *set, Replica *replica,
                        const QRunOptions *limits);
