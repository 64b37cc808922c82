#pragma once
#include "base/error.h"

/*
 * The mark (changes.h) of a zvol, which has no modification time. A snapshot is taken when its VM
 * stops, and the mark holds while nothing was written since. The snapshot is named like one of
 * replication (storage/core/snapshot.h), so rollbacks and replication runs may remove it.
 */

bool zvol_mark_applies(const char *path); /* by the path alone */

/** zvol_mark_create: (transfer full) (nullable): after the VM's last write was flushed.
 *  @directory: where the snapshot is recorded, from changes_directory() */
char *zvol_mark_create(const char *directory, const char *path);

/** zvol_mark_read: (transfer full) (nullable): the same mark, if it is certain that the zvol still
 *  equals the snapshot. */
char *zvol_mark_read(const char *directory, const char *path);

/** zvol_marks_remove: destroys the snapshots that are recorded in @directory.
 *  Returns: false if one is left */
bool zvol_marks_remove(const char *directory);
