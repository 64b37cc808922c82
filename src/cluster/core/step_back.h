#pragma once
#include "cluster/core/inquiry.h"

/*
 * A partial partition: two nodes do not hear each other, while others hear both. Corosync never
 * settles then. One of the two is left out of the ring, but the nodes that hear it start a new ring
 * every 1.4 tokens, and no update or lease renewal gets through.
 *
 * So one of the two steps back: it drops all of Corosync's packets, and the others form a stable
 * ring. It *yields* while the old ring still stands, if the two can agree through a third node; to
 * the others that is the loss of one node. Failing that, it steps back when it is *left out*.
 * Either way a peer must confirm that it hears the missing node: a dead node is no reason.
 *
 * The node returns as soon as the cut is gone, or the others have no quorum without it.
 */
typedef struct StepBack StepBack;

enum { STEP_BACK_POLL_MS = 100 };

typedef enum {
    STEP_BACK_STAY, /* as it is */
    STEP_BACK_LEAVE,
    STEP_BACK_RETURN, /* before the time is up */
} StepBackAction;

typedef struct {
    StepBackAction action;
    int64_t away_s;   /* LEAVE: drop Corosync's packets for so long at most */
    int next_poll_ms; /* until the next call of step_back_poll() */
} StepBackDecision;

StepBack *step_back_new(uint64_t nonce, PingSend send, void *data);
void step_back_free(StepBack *step_back); /* NULL is fine */

/** step_back_poll: @stalled: a message that was sent to the ring has not come back.
 *  @now_ms: monotonic, above 0 */
StepBackDecision step_back_poll(StepBack *step_back, const RingView *view, bool stalled,
                                int64_t now_ms);

/** step_back_receive: Returns: whether to poll at once: a peer waits for a current response */
bool step_back_receive(StepBack *step_back, const Ping *ping, int64_t now_ms);

/* ------------------------------------------------------------------ single rules, for tests */

/* Another node of the cluster. */
typedef struct {
    uint32_t id;
    bool member;         /* of our ring */
    bool heard;          /* its heartbeats arrive */
    bool known;          /* both have votes, or have been in a quorate ring together */
    bool misses_only_us; /* it lives, and hears all of the ring but us */
    bool confirmed;      /* a peer that we hear reports that it hears this node */
} PartialPeer;

typedef enum {
    PARTIAL_NO,
    PARTIAL_STRANGE, /* or a node joins whose configuration has not reached everyone yet */
    PARTIAL_YES,
} PartialAnswer;

/**
 * partial_partition_judge:
 * @own: our node id
 * @hopeless: the nodes that we hear have less than half of the votes
 *
 * Returns: whether we, without quorum, keep nodes that we hear from forming a ring with others
 *   that we do not hear. Of two equal halves it is the one without the lowest id.
 */
PartialAnswer partial_partition_judge(uint32_t own, const PartialPeer *peers, size_t count,
                                      bool hopeless);

/**
 * partial_partition_yields:
 *
 * Of two that do not hear each other, never both, and never for a node that is dead. It is the one
 * that misses more, else the lower id: the higher one has been waiting for the new ring since
 * the token was lost, while the lower one may begin a second wait for a commit token.
 *
 * Returns: whether we are the one to step back from a stalled ring
 */
bool partial_partition_yields(uint32_t own, const PartialPeer *peers, size_t count);
