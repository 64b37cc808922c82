#pragma once
#include "ha/core/model/env.h"

/*
 * A snapshot as text, so that it can be sent, kept and compared part by part. One row a thing:
 * "world", "rules", "groups", "commands", "datacenter", "status" (without its services),
 * "node/NAME", "lrm/NAME", "lease/NAME", "off/NAME", "fence", "fence_status", "config/SID",
 * "service/SID". A row's value is JSON; a row of which nothing is known is absent.
 */

/** ha_snapshot_rows: (transfer full): key -> JSON text, both owned. HaWorld.local is not in it. */
GHashTable *ha_snapshot_rows(const HaWorld *world);

/** ha_snapshot_text: (transfer full): the rows as one JSON object, keys in byte order */
char *ha_snapshot_text(const HaWorld *world);

/** ha_snapshot_world: the way back. Unknown rows are left aside. Errors: Q_ERROR_INVALID */
HaWorld *ha_snapshot_world(JsonObject *rows, GError **error);

/** ha_world_copy: (transfer full): what the rows tell, local is %NULL. */
HaWorld *ha_world_copy(const HaWorld *world);
