#pragma once
#include <glib.h>
#include "cluster/core/inquiry.h"
#include "cluster/core/ring_trouble.h"

/*
 * Finds links that Corosync considers up, but that lose large or many packets. Its heartbeats are
 * small and one in two suffices, so it keeps using such a link, and the ring stalls for all nodes.
 *
 * Each node sends every other one a small and a full-size probe on each link, and gets them echoed.
 * Where Corosync uses one link at a time, a faulty link to a peer is blocked while another link to
 * that peer is sound. A node that has no sound link to its peers leaves the ring if the ring
 * suffers and the rest has quorum without it. Probes are never blocked, so they also show when the
 * fault ends. Where a peer is reached only with small packets, Corosync is limited to their size.
 * No safety rule depends on this.
 */
typedef struct LinkHealth LinkHealth;

enum {
    LINK_HEALTH_LINKS = 8,
    LINK_PROBE_SMALL_BYTES = 96,
    LINK_PROBE_MAX_BYTES = 65507,
};

typedef enum {
    LINK_PROBE_SMALL,
    LINK_PROBE_FULL,
    LINK_PROBE_SEARCH,
    LINK_PROBE_KINDS
} LinkProbeKind;

typedef struct {
    uint32_t from, to; /* node ids */
    bool is_echo;
    uint8_t link;
    LinkProbeKind kind;
    uint64_t nonce; /* of the probing process */
    uint32_t round;
    uint32_t bytes;  /* of the UDP payload */
    bool link_works; /* not sent: the last probe on this link was echoed */
    uint8_t fits;    /* not in an echo: a bit for each link that passes what the sender's Corosync
                        sends */
    /* In an echo, the view of its sender: */
    uint8_t hears;      /* a bit for each link on which probes of @to arrive */
    uint8_t own_faults; /* a bit for each link whose fault it has found to be its own */
    uint8_t troubled;   /* the number of peers to which it has no link without loss */
} LinkProbe;

typedef struct {
    uint32_t id, votes;
    bool member; /* of our ring */
    /* The largest UDP payload that Corosync sends on each link; 0: there is no such link. */
    uint32_t full_bytes[LINK_HEALTH_LINKS];
} LinkHealthPeer;

typedef enum {
    LINK_FAULT_NONE,
    LINK_FAULT_MTU,
    LINK_FAULT_LOSS,
    LINK_FAULT_OUTGOING, /* nothing arrives at the peer; Corosync leaves such a link by itself */
    LINK_FAULT_INCOMING, /* nothing arrives from the peer; likewise */
} LinkFaultKind;

typedef struct {
    LinkFaultKind kind;
    int link;
    uint32_t peer;
    bool is_own;            /* it affects most peers, so this node's end is at fault */
    uint32_t passing_bytes; /* MTU: the largest UDP payload that passes */
    uint32_t full_bytes;    /* MTU: what Corosync sent when the fault began */
    int loss_percent;       /* LOSS: of round trips, rounded to tens */
} LinkFault;

typedef void (*LinkProbeSend)(const LinkProbe *probe, void *data); /* or loses it */

LinkHealth *link_health_new(uint64_t nonce, LinkProbeSend send, void *data);
void link_health_free(LinkHealth *health); /* NULL is fine */

/** link_health_configure: @peers are copied. What is known of those that stay is kept. */
void link_health_configure(LinkHealth *health, uint32_t own, uint32_t own_votes,
                           const LinkHealthPeer *peers, size_t count);

/** link_health_note_ring: what Corosync reports; about once a second while a link is faulty, and
 *  more often while the ring is stalled */
void link_health_note_ring(LinkHealth *health, const RingSample *sample, int64_t now_ms);

void link_health_receive(LinkHealth *health, const LinkProbe *probe, int64_t now_ms);

/** link_health_poll: @now_ms: monotonic, above 0. Returns: the time until the next call, in ms */
int link_health_poll(LinkHealth *health, int64_t now_ms);

/* The results of the last poll. */

/** link_health_blocked: a bit for each faulty link to @peer, which Corosync must not depend on; 0
 *  unless another link is sound */
unsigned link_health_blocked(const LinkHealth *health, uint32_t peer);
/** link_health_unusable: those, and the links that are down; 0 unless another link is sound */
unsigned link_health_unusable(const LinkHealth *health, uint32_t peer);
/** link_health_lacks_link: @peer is alive, and every link to it has a serious fault. An idle ring
 *  may cope with that, but the next membership may not form. */
bool link_health_lacks_link(const LinkHealth *health, uint32_t peer);
/** link_health_limit_bytes: the largest UDP payload that Corosync may send; 0: there is no limit.
 *  Its own discovery takes minutes if a link drops large packets silently. */
uint32_t link_health_limit_bytes(const LinkHealth *health);
/** link_health_blames: a link to @peer is faulty, and @peer has trouble with more nodes than we do
 */
bool link_health_blames(const LinkHealth *health, uint32_t peer);
bool link_health_has_trouble(const LinkHealth *health); /* all links to some peer lose probes */
bool link_health_is_out(const LinkHealth *health);      /* this node must stay out of the ring */

/** link_health_faults: at most one for each link; none that the peer reports as its own.
 *  Returns: (transfer full) (element-type LinkFault) */
GArray *link_health_faults(const LinkHealth *health, int64_t now_ms);
