#pragma once
#include "base/json.h"

/* The output of smartctl and zpool, as the API reports it. All results are (transfer full). */

/** disk_health_smart: parses `smartctl -H -A -f brief`.
 *  Returns: always "health", UNKNOWN if @text has none. For ATA also "type" and "attributes"; for
 *  NVMe and SAS "type", "text" and "wearout". */
JsonObject *disk_health_smart(const char *text);

/** disk_health_wearout: the percentage of life left in a result of disk_health_smart(), or "N/A".
 */
JsonNode *disk_health_wearout(JsonObject *smart);

/** disk_health_pools: parses `zpool list -H -o name,size,allocated,free,dedupratio,health`, with
 *  fragmentation as an optional last column. Sizes may have units. */
JsonArray *disk_health_pools(const char *text);

/** disk_health_pool: parses `zpool status POOL`. Devices form the tree "children". */
JsonObject *disk_health_pool(const char *text);
