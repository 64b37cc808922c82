#pragma once
#include "ops/ops.h"

/* Disks that were moved after an archive was written, even to a storage that it does not define. */

/** import_check_moved: refuses if the file of a VM names the old volume of such a disk.
 *  @force: that is only a warning */
[[nodiscard]] bool import_check_moved(Ops *ops, bool force, GError **error);
