#pragma once
#include "storage/core/storage_cfg.h"

/*
 * Write access to the files of a trusted storage equals root access: its links are followed,
 * and its hook scripts run as they are. Without the option `trusted`, a storage is trusted unless
 * it is on a share (storage/files/trust.h). It gets `trusted 0` when another user than root decides
 * where its files come from.
 */

/* The option `trusted`, in rising order. */
typedef enum : unsigned char {
    STORAGE_TRUST_OFF,
    STORAGE_TRUST_UNSET,
    STORAGE_TRUST_ON
} StorageTrust;

StorageTrust storage_trust_option(const QSection *section);

/** storage_has_other_files: whether @after may show other files than @before did, such as those of
 *  another server. @before: (nullable): NULL for a new storage. False for a type without files. */
bool storage_has_other_files(const QSection *before, const QSection *after);

/** storage_path_beneath: (nullable): the rest of @path after the directory @root, by their text
 *  alone; "" for @root itself. Borrowed from @path. */
const char *storage_path_beneath(const char *root, const char *path);
