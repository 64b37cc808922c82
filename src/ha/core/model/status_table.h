#pragma once
#include "ha/core/model/status.h"

/*
 * The form of manager_status for resources that have too little in common for status_groups.h:
 * "service_status": {"table": [[SHAPE, …], [VALUE, …], {SID: [UID or null, SHAPE, VALUE, …], …}]}.
 * A shape is a service with null in place of each value. A row has indexes into the two lists.
 */

/** ha_status_put_table: appends the member "table". @services: ends with NULL */
void ha_status_put_table(GString *out, const HaService *const *services);

/** ha_status_expand_table: Returns: (transfer full): sid -> service; NULL if @table is damaged */
JsonObject *ha_status_expand_table(JsonArray *table);
