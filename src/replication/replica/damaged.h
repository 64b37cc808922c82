#pragma once
#include "cfs/client/client.h"
#include "replication/core/replica.h"
#include "storage/storage.h"

/* A qcow2 image with damaged metadata cannot be repaired by writing blocks to it. It is set aside
 * as diverged data, and the next run transfers the disk in full. */

/** damaged_check_header: a quick test, for a run that may not open the image. Errors: Q_ERROR_IO */
bool damaged_check_header(const char *path, const char *format, GError **error);

/** damaged_is_image: reads all metadata of @volid. Returns: false if that proves nothing */
bool damaged_is_image(StorageSet *set, const char *volid);

/** damaged_set_aside: the damaged images of @replica. The caller has its lock, and has closed them.
 *  Returns: (transfer full) (nullable): a sentence about them; NULL if none was set aside */
char *damaged_set_aside(CfsClient *cfs, StorageSet *set, const Replica *replica);
