#pragma once
#include "base/json.h"

/**
 * finding_groups:
 *
 * Makes one entry of the findings of a row that differ only in their VM, or else in their node.
 * An entry is a copy of its first finding. One that stands for several has "same": {count, ids,
 * and vmids or nodes} for the others, and a command that ends the findings of all its VMs.
 *
 * Returns: (transfer full): in the order of the first findings
 */
JsonArray *finding_groups(JsonArray *findings);

/** findings_shorten: (transfer full): the first @max open and the first @max accepted findings or
 *  groups of each kind. The last of them gets "more", the number of findings that were left out. */
JsonArray *findings_shorten(JsonArray *findings, int max);

/** finding_group_others: (transfer full) (nullable): "VMs 101-129 and 140", or "node2 and node3" */
char *finding_group_others(JsonObject *group);
