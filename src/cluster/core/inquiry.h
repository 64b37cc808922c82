#pragma once
#include <stddef.h>
#include <stdint.h>

/*
 * Is a node that this one does not hear dead, or only cut off from it? Corosync cannot tell, so the
 * nodes ask each other with pings of their own: through a third node, as in SWIM (Das, Gupta,
 * Motivala 2002: "ping-req"), or by a survey of whom the others hear. No safety rule depends on it.
 */

enum { RING_PEERS_MAX = 64 };

typedef struct {
    uint32_t id;
    uint32_t votes;
    bool member; /* of our ring */
    bool heard;  /* its Corosync heartbeats arrive */
} RingPeer;

/* What this node's Corosync sees of the other configured nodes at one moment. */
typedef struct {
    uint32_t own; /* 0: Corosync did not respond, and all else is empty */
    uint32_t own_votes;
    uint32_t token_ms;
    bool quorate; /* votequorum's flag, which lags while rings change fast */
    size_t count;
    RingPeer peers[RING_PEERS_MAX];
} RingView;

typedef struct {
    uint64_t all, ring, heard; /* each includes this node's own */
} RingVotes;

RingVotes ring_view_votes(const RingView *view);
bool ring_view_quorate(const RingView *view);

typedef enum {
    PING_WAKE,     /* "my ring is stalled: check yours" */
    PING_QUESTION, /* through a third node, to a member that is not heard */
    PING_ANSWER,
    PING_SURVEY, /* direct: "whom do you hear?" The first release drops this and the next. */
    PING_REPORT,
} PingKind;

typedef struct {
    PingKind kind;
    uint32_t from, via, to; /* node ids; @via is 0 on the direct way */
    uint64_t nonce;         /* of the asking process; the response repeats it */
    int64_t asked_ms;       /* by the clock of the asking node; likewise */
    bool stalled;           /* question: the ring of the asking node is stalled */
    bool only_you;          /* answer: of its ring it hears all but the asking node */
    bool quorate;           /* report */
    size_t heard_count;     /* report */
    uint32_t heard[RING_PEERS_MAX];
} Ping;

typedef struct Inquiry Inquiry;

/** PingSend: sends @ping to the node @next, or loses it. */
typedef void (*PingSend)(uint32_t next, const Ping *ping, void *data);

Inquiry *inquiry_new(uint64_t nonce, PingSend send, void *data);
void inquiry_free(Inquiry *inquiry); /* NULL is fine */

/** inquiry_see: @view is copied, and applies until the next one. */
void inquiry_see(Inquiry *inquiry, const RingView *view, int64_t now_ms);
void inquiry_receive(Inquiry *inquiry, const Ping *ping, int64_t now_ms);

/** inquiry_ask: asks the members that are not heard, through others. @stalled: our ring is
 *  stalled, and they are woken; if all are heard, all are woken, as two of them may be cut. */
void inquiry_ask(Inquiry *inquiry, bool stalled, int64_t now_ms);
void inquiry_survey(Inquiry *inquiry, int64_t now_ms); /* asks every node directly */

/* Only responses of the last moments count. */

/** inquiry_misses_only_us: whether @node has answered that it hears all of its ring but us */
bool inquiry_misses_only_us(const Inquiry *inquiry, uint32_t node, int64_t now_ms);
/** inquiry_report: (nullable): the response of @node to our survey */
const Ping *inquiry_report(const Inquiry *inquiry, uint32_t node, int64_t now_ms);
