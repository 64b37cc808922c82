#pragma once
#include "guest/confine/passing.h"

/* The files of a VM's `args` (guest/core/confine_args.h). */

/** passing_open_readable: for a file that QEMU loads without fdsets, through /proc/self/fd. That
 *  checks the file's mode, so QEMU gets a copy in memory unless all users may read it.
 *  Returns: a descriptor, or -1 */
int passing_open_readable(const char *path, GError **error);

/** passing_drive: rewrites @parts, the value of a -drive whose `file` is a path. */
[[nodiscard]] bool passing_drive(Passing *passing, GPtrArray *parts, GError **error);
