#pragma once
#include "ops/vm/restore.h"

/* The steps that a restore with VmRestorePlan.live adds before it commits the configuration. */

/** restore_overlay_is_wanted: whether the VM starts on an overlay for @disk */
bool restore_overlay_is_wanted(const VmRestorePlan *plan, const RestoreDisk *disk);

/** restore_overlay_add: creates it, and excludes @disk from backup_archive_read().
 *  @volume: (nullable): that is filled later; without one, the drive names the overlay itself */
bool restore_overlay_add(VmRestorePlan *plan, const RestoreDisk *disk, const char *volume,
                         GError **error);

/** restore_overlay_lock: locks the VM in its new configuration, if it can start on this node.
 *  @obsolete: (inout): the disks among these become unused disks, which the restore's end deletes
 */
bool restore_overlay_lock(CfsClient *cfs, VmRestorePlan *plan, GPtrArray *obsolete, GError **error);
