#pragma once
#include "replication/target/receive_priv.h"

/**
 * receive_keep_for_repair:
 *
 * Keeps a copy of the replica if this run would overwrite disputed blocks (core/verification.h).
 * Call it after receive_set_aside().
 *
 * Returns: (transfer full): for the source: `kept`, the name of the set; or `waits`, why there is
 *   none; or neither if no copy is needed
 */
JsonObject *receive_keep_for_repair(Receiver *receiver);

/** receive_add_protected: adds to @volids (element-type utf8) copies of the IDs of the volumes that
 *  may have the only intact data, and that no set keeps yet. They must not be deleted. */
bool receive_add_protected(const Receiver *receiver, GPtrArray *volids, GError **error);
