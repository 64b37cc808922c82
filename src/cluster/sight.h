#pragma once
#include <gio/gio.h>
#include <stdbool.h>
#include <stdint.h>
#include "cluster/core/inquiry.h"

/* What this node's Corosync sees of the others at one moment. */

enum { SIGHT_LINKS = 8 };

typedef struct {
    uint32_t id;
    char *name;
    /* The largest UDP payload that Corosync sends on each link; 0: it has not measured it. */
    uint32_t full_bytes[SIGHT_LINKS];
    GInetAddress *addresses[SIGHT_LINKS]; /* NULL: no such link, or only a name is known */
} SightPeer;

typedef struct {
    RingView view;               /* but for `quorate` */
    uint16_t ports[SIGHT_LINKS]; /* UDP, by link */
    unsigned links;              /* a bit for each that is configured */
    uint32_t overhead_bytes;     /* that knet adds to a packet */
    uint32_t heartbeat_bytes;    /* upper bound of a ping or pong; below a token's size */
    bool uses_all_links;         /* it runs with `link_mode: active` */
    uint64_t token_losses;       /* see RingSample */
    GBytes *key;       /* that it signs its packets with; NULL: it has none in the usual file */
    GBytes *other_key; /* (nullable): that other nodes may sign with during a key rotation */
    GArray *peers;     /* SightPeer */
    bool is_complete;  /* Corosync has responded to every request */
} Sight;

/** sight_take: some forty questions, and each waits for a stopped Corosync: for a thread.
 *  @limit_bytes: is applied first; see knet_mtu_limit(). Returns: (transfer full): never NULL */
Sight *sight_take(uint32_t limit_bytes);
void sight_free(Sight *sight); /* NULL is fine */

/** sight_peer: Returns: (transfer none) (nullable) */
const SightPeer *sight_peer(const Sight *sight, uint32_t id);
