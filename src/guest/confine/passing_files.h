#pragma once
#include "guest/confine/passing.h"

/* The files of a VM's `args` (guest/core/confine_args.h). On an untrusted storage or a share, their
 * paths are resolved as storage/files/open.h describes. */

/** passing_path_is_untrusted: whether that applies to @path */
[[nodiscard]] bool passing_path_is_untrusted(const char *path);

/** passing_open_path: @flags: as for open(). Returns: a descriptor, or -1 */
int passing_open_path(const char *path, int flags, GError **error);

/** passing_open_socket: binds or connects a Unix socket. Returns: its descriptor, or -1 */
int passing_open_socket(const char *path, bool is_server, GError **error);

/** passing_open_readable: for a file that QEMU loads without fdsets, through /proc/self/fd. That
 *  checks QEMU's rights, so QEMU gets a copy in memory unless it is a local file for all users.
 *  @is_copy: (out). Returns: a descriptor, or -1 */
int passing_open_readable(const char *path, bool *is_copy, GError **error);

/** passing_drive: rewrites @parts, the value of a -drive whose `file` is a path. */
[[nodiscard]] bool passing_drive(Passing *passing, GPtrArray *parts, GError **error);
