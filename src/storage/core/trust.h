#pragma once
#include "storage/core/storage_cfg.h"

/*
 * Write access to the files of a trusted storage equals root access: its links are followed,
 * and its hook scripts run as they are. A storage is trusted unless it has `trusted 0`, which it
 * gets when another user than root decides where its files come from.
 */

enum { STORAGE_TRUST_SINCE = 5 }; /* the cluster version that knows the key */

/** storage_is_trusted: true also for a type that has no files */
bool storage_is_trusted(const QSection *section);

/** storage_untrusted_root: (transfer full) (nullable): the storage's directory without a trailing
 *  slash; NULL if @section is NULL or trusted */
char *storage_untrusted_root(const QSection *section);

/** storage_section_of_path: (nullable): the storage of the volume at @path, borrowed from @config.
 *  A trusted one that has its images there comes first: another user's storage on the same
 *  directory must not stop root's VMs. Otherwise it is the innermost, and an untrusted one. */
const QSection *storage_section_of_path(const StorageConfig *config, const char *path);

/** storage_untrusted_root_of: storage_untrusted_root() of that storage */
char *storage_untrusted_root_of(const StorageConfig *config, const char *path);

/** storage_has_other_files: whether @after may show other files than @before did, such as those of
 *  another server. @before: (nullable): NULL for a new storage. False for a type without files. */
bool storage_has_other_files(const QSection *before, const QSection *after);

/** storage_path_beneath: (nullable): the rest of @path after the directory @root, by their text
 *  alone; "" for @root itself. Borrowed from @path. */
const char *storage_path_beneath(const char *root, const char *path);
