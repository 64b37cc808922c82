#pragma once
#include "ops/ops.h"

/*
 * A disk that was added or moved after an archive was written is missing from the VM's file. After
 * a move, the VM would start from the old image. Only the storages show that.
 */

/** import_check_unreferenced: refuses if a VM owns a disk that its file does not name, or if a
 *  storage of its node cannot be listed. @force: that is only a warning */
[[nodiscard]] bool import_check_unreferenced(Ops *ops, bool force, GError **error);
