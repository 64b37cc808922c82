#pragma once
#include <gio/gio.h>
#include "ha/core/model/probe.h"

/* Finds what keeps a tcp or http probe from reaching its VM on this node. A failed check then says
 * nothing about the guest. */

/** ha_probe_obstacle: may block for seconds. Returns: (transfer full) (nullable): the end of
 *  "the health probe does not count, because …" */
char *ha_probe_obstacle(uint32_t vmid, const HaProbe *probe);

/** ha_probe_has_route: whether this node has a route to the probe's address. It may block. */
bool ha_probe_has_route(const HaProbe *probe);

/** ha_probe_is_sent_from: whether the route for @probe has the source address @own. It may block.
 */
bool ha_probe_is_sent_from(const HaProbe *probe, GInetAddress *own);
