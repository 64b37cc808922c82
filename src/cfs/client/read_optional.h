#pragma once
#include "cfs/client/client.h"

/** cfs_read_optional: unlike cfs_read_or_empty(), it tells a missing file from an empty one.
 *  @text: (out) (transfer full): NULL if the file is missing. @version: (out) (optional) */
bool cfs_read_optional(CfsClient *cfs, const char *path, char **text, uint64_t *version,
                       GError **error);
