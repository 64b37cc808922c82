#pragma once
#include "cfs/client/client.h"
#include "sys/paths.h"

/*
 * The firewall module of quorate-netd, as others see it. Its requests, for netd_call():
 *
 *   firewall.status    this node's row, after the changes that the caller has seen
 *   firewall.counters  {"counters": {ORIGIN: [PACKETS, BYTES]}} of the rules that have matched; the
 *                      optional argument "prefix" selects origins, e.g. "firewall/100.fw:"
 *   firewall.stop, firewall.start, firewall.restart    each returns the row
 *   firewall.attach    "vmid", "index": returns once the NIC's bridge is filtered, with "warnings"
 *   firewall.zone      "vmid", "index": the NIC's conntrack "zone"; 0 if it is not filtered
 *   firewall.probe     "vmid", "address", "port": "obstacle", if the rules block that health probe
 *
 * A row has "status" ("current", "behind", "error" or "stopped"), "enabled" (0 or 1), "applied"
 * (sequence number), "applied_at" (Unix time) and "errors" ([{file, line, reason}]; `file` is empty
 * for an error of the node). While a change awaits confirmation it has "revert_at" (Unix time).
 * "files" is equal on nodes that have applied the same files. The last row of a daemon that exits
 * has "exited".
 */

/* A stateful filter cannot know who has opened a connection that it has not seen begin. */
#define NETD_FIREWALL_UNTRACKED                                                                    \
    "connections that were opened without the firewall can hang, unless a rule accepts their "     \
    "incoming packets. Reopen those that only receive"

#define NETD_FIREWALL_KEY "firewall"                    /* the status key with a node's row */
#define NETD_FIREWALL_SAVED Q_STATE_DIR "/firewall.nft" /* the host's rules for the next boot */

/** netd_firewall_row: Returns: (transfer full) (nullable): the row that @node has published; %NULL
 *  if its quorate-netd has not run since its cfsd started */
JsonObject *netd_firewall_row(CfsClient *cfs, const char *node);

/** netd_firewall_wait: until every online node with a running firewall has applied the update
 *  @sequence, which changed a firewall file. Returns: false after @timeout_ms */
bool netd_firewall_wait(CfsClient *cfs, uint64_t sequence, int timeout_ms);

/**
 * netd_firewall_probe_obstacle:
 * @host: a name or an address
 *
 * Whether packet filters on this node may be why a health probe of VM @vmid has failed. It blocks,
 * for seconds at worst.
 *
 * Returns: (transfer full) (nullable): the reason, which continues "the probe is "
 */
char *netd_firewall_probe_obstacle(uint32_t vmid, const char *host, uint16_t port);

/** netd_firewall_may_be_on: by the files alone, for when quorate-netd cannot be asked. It errs on
 *  the side of true. */
[[nodiscard]] bool netd_firewall_may_be_on(CfsClient *cfs);
[[nodiscard]] bool
netd_firewall_text_may_enable(const char *text); /* likewise, by one text of cluster.fw */
