#pragma once
#include "cluster/corosync_conf.h"

/*
 * Links of this node that come and go while another one keeps it in the ring: no membership
 * changes, so the HA manager would not know. A link flaps when it was lost three times in ten
 * minutes, and until it has held for ten minutes. It counts as this node's only when it was lost to
 * all peers: what is lost to one is that one's.
 */
typedef struct LinkFlaps LinkFlaps;

/* Another node, as Corosync's statistics have it. */
typedef struct {
    uint32_t id;
    bool connected[COROSYNC_LINKS];
    uint32_t losses[COROSYNC_LINKS]; /* since Corosync was started */
    uint32_t links;                  /* a bit for each that there is */
    bool is_passive;                 /* Corosync sends to it over one link at a time */
    bool is_connecting; /* since the last sample, which had no link, only some have come up */
} LinkPeer;

uint32_t link_peer_connected(const LinkPeer *peer); /* a bit for each link that is up */

/** link_peers_read: waits for Corosync: not for the main loop.
 *  Returns: (transfer full) (element-type LinkPeer): empty if it does not run */
GArray *link_peers_read(void);

LinkFlaps *link_flaps_new(void);
void link_flaps_free(LinkFlaps *flaps); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LinkFlaps, link_flaps_free)

/** link_flaps_note: one more look. @peers: (transfer full): get is_connecting. @now_ms: monotonic
 *  Returns: the lowest link that flaps; -1: none */
int link_flaps_note(LinkFlaps *flaps, GArray *peers, int64_t now_ms);
