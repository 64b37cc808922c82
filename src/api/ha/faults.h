#pragma once
#include "cfs/client/client.h"

/* What `ha-manager status` and `explain` show beyond the CRM's states: node conditions, and VMs
 * that are paused. The node must be online. */

/** ha_add_conditions: adds the field "conditions" to @row if @node has any.
 *  @notes: (nullable): gets a row of type "condition" for each */
void ha_add_conditions(CfsClient *cfs, const char *node, JsonObject *row, JsonArray *notes);

/** ha_add_pause: adds "qmpstatus" and "pause-cause" to @row if VM @vmid is paused.
 *  @pauses: (nullable). Returns: (transfer full) (nullable): a sentence on its entry in @pauses */
char *ha_add_pause(const GPtrArray *pauses, uint32_t vmid, JsonObject *row);
