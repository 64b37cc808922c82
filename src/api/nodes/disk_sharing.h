#pragma once
#include "api/method.h"
#include "storage/disk_pool.h"

/* Several nodes may see one disk, each under another name. Only each node knows what it uses the
 * disk for, so all are asked before it is overwritten. */

/**
 * disk_sharing_check:
 * @force: ignores nodes that cannot be asked
 *
 * Errors: Q_ERROR_BUSY: another node uses @disk, or may do so and cannot be asked
 */
[[nodiscard]] bool disk_sharing_check(ApiCall *call, const Disk *disk, bool force, GError **error);

/** disk_sharing_check_group: the same for the physical volumes of the volume group @name. */
[[nodiscard]] bool disk_sharing_check_group(ApiCall *call, const char *name, bool force,
                                            GError **error);

extern const ApiMethod api_nodes_disk_usage;
