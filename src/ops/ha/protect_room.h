#pragma once
#include "guest/config/file.h"
#include "ha/protect_plan.h"
#include "ops/ops.h"
#include "storage/storage.h"

/** protect_room_check: fills no_room of @query for the VM of @file, which is on this node. What the
 *  first transfers of other jobs have yet to write counts as used.
 *  Returns: false if the VM's volumes cannot be replicated */
[[nodiscard]] bool protect_room_check(Ops *ops, StorageSet *set, const GuestFile *file,
                                      const ProtectQuery *query, GError **error);
