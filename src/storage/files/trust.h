#pragma once
#include "storage/core/trust.h"

/* Which storages are trusted on this node. That also depends on its mounts: a directory that lies
 * on a share is a share (core/trust.h). No function here waits for a share's server. */

/** storage_is_trusted: true also for a type that has no files */
[[nodiscard]] bool storage_is_trusted(const QSection *section);

/** storage_is_on_share: by its type, or because its directory for some content is on a share */
[[nodiscard]] bool storage_is_on_share(const QSection *section);

/** storage_path_is_on_share: also if a link on this host leads there */
[[nodiscard]] bool storage_path_is_on_share(const char *path);

/** storage_private_mount_of: (transfer full) (nullable): the FUSE mount to which @path leads, if it
 *  lacks the option allow_other. The kernel then refuses other users even fstat(). */
char *storage_private_mount_of(const char *path);

/** storage_untrusted_root: (transfer full) (nullable): the storage's directory without a trailing
 *  slash; NULL if @section is NULL or trusted */
char *storage_untrusted_root(const QSection *section);

/** storage_section_of_path: (nullable): the storage of the volume at @path, borrowed from @config.
 *  A trusted one that has its images there comes first: another user's storage on the same
 *  directory must not stop root's VMs. Otherwise it is the innermost, and an untrusted one. */
const QSection *storage_section_of_path(const StorageConfig *config, const char *path);

/** storage_untrusted_root_of: storage_untrusted_root() of that storage */
char *storage_untrusted_root_of(const StorageConfig *config, const char *path);

/**
 * storage_locate_path: for an absolute path that root has given, which may be in no storage
 * @root: (out) (transfer full) (nullable): the directory of the untrusted storage that holds it, or
 *   else the mount point of the share; NULL if it is trusted
 *
 * Returns: (transfer full): the path to open beneath @root
 */
char *storage_locate_path(const char *path, char **root);
