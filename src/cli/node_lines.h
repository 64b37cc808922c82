#pragma once
#include "base/json.h"

/* Reports that repeat a line for each node. With @grouped, for a terminal, lines that differ only
 * in their node are merged at the place of the first. Without it, each row is printed as it is. */

/** cli_ha_status_text: (transfer full): the lines of `ha-manager status`. Live LRMs in the same
 *  state are merged too, and show the oldest of their timestamps. With @grouped, the VMs come
 *  before times and advice. */
char *cli_ha_status_text(JsonArray *rows, bool grouped);

/** cli_findings_text: (transfer full): the findings of `pvecm doctor`, with their remedies.
 *  With @grouped, it adds "node" to the predictions in @findings. */
char *cli_findings_text(JsonArray *findings, bool grouped);
