#pragma once
#include "storage/storage.h"

/* Snapshots of several volumes that show one instant, without pausing the VM that writes to them.
 * @volids: (element-type utf8) */

/** storage_can_snapshot_together: true for the zvols of one ZFS pool. */
bool storage_can_snapshot_together(StorageSet *set, GPtrArray *volids);

/** storage_snapshot_together: all get the snapshot @name, or none does. Only where
 *  storage_can_snapshot_together(). */
bool storage_snapshot_together(StorageSet *set, GPtrArray *volids, const char *name,
                               GError **error);
