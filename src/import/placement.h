#pragma once
#include "ops/ops.h"

/*
 * An archive places each VM where it was then, and its ancestry of the disks is outdated. Only the
 * labels of the volumes show where a replicated VM has run since (G2, G5).
 */

/** import_copy_position: (transfer full): of this node's volumes of @vmid: {present, position}.
 *  Errors: a storage does not respond */
JsonObject *import_copy_position(CfsClient *cfs, uint32_t vmid, GError **error);

/** import_place_vms: moves each replicated VM to the online node that has its newest disks.
 *  @force: a copy that cannot be compared is only a warning */
bool import_place_vms(Ops *ops, bool force, GError **error);
