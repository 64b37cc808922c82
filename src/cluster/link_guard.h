#pragma once
#include "cluster/ping.h"
#include "cluster/sight.h"

/*
 * Runs cluster/core/link_health.h in quorate-cfsd: sends its probes, drops Corosync's packets with
 * nftables, and describes the faults as node conditions. The kernel lifts a block that is not
 * renewed, so none outlives cfsd for long.
 */
typedef struct LinkGuard LinkGuard;

/** LinkConditionsFunc: @text: of node_conditions_text() */
typedef void (*LinkConditionsFunc)(const char *text, gpointer data);

LinkGuard *link_guard_new(LinkConditionsFunc changed, gpointer data);
void link_guard_free(LinkGuard *guard); /* NULL is fine */
const LinkHealth *link_guard_health(const LinkGuard *guard);

/** link_guard_impaired_peer: (nullable): the name of a node for which link_health_lacks_link() */
const char *link_guard_impaired_peer(const LinkGuard *guard);

/** link_guard_see: @stalled: see RingSample. @socket: (nullable): borrowed until the next call */
void link_guard_see(LinkGuard *guard, const Sight *sight, bool stalled, PingSocket *socket);
void link_guard_receive(LinkGuard *guard, const LinkProbe *probe);
