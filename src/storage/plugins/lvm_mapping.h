#pragma once
#include "base/error.h"

/*
 * This node's device-mapper devices of logical volumes. In a shared volume group another node can
 * remove, rename or replace a volume, and this node's mapping then points at extents that belong
 * to a different disk. Nothing here reads the volume group, so it works while that is unreachable.
 */

/** lvm_mapping_remove_stale: removes this node's mapping named after @group/@volume if it is not
 *  that of the volume with @uuid. @uuid NULL: no volume has the name.
 *  Errors: Q_ERROR_BUSY: a process has the stale mapping open. */
bool lvm_mapping_remove_stale(const char *group, const char *volume, const char *uuid,
                              GError **error);

bool lvm_mapping_exists(const char *group, const char *volume);

/** lvm_mapping_remove_idle: removes the mapping of @volume, or if that is NULL those of VM @vmid's
 *  volumes, unless a process has them open. */
void lvm_mapping_remove_idle(const char *group, uint32_t vmid, const char *volume);

char *lvm_mapping_name(const char *group, const char *volume); /* (transfer full): in /dev/mapper */
