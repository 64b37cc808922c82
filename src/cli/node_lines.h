#pragma once
#include "base/json.h"

/* Reports that repeat a line for each node. Lines that differ only in their node are merged at the
 * place of the first. */

/** cli_ha_status_text: (transfer full): the lines of `ha-manager status`. Live LRMs in the same
 *  state are merged too, and show the oldest of their timestamps. The VMs come before times and
 *  advice. Without @grouped, each row is one line, as in Proxmox VE. */
char *cli_ha_status_text(JsonArray *rows, bool grouped);
