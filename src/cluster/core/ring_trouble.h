#pragma once
#include <stdint.h>

/*
 * Whether Corosync's ring suffers: it has lost its token, or its messages are held up for longer
 * than one retransmission takes. Lost probes do not show this. A switch may prefer Corosync's
 * packets, a full queue still takes small ones, and Corosync repeats what is lost.
 */
typedef struct {
    int64_t polled_ms; /* 0: never */
    bool was_stalled;
    int64_t stalled_ms;   /* the sum of the stalls that followed each other closely */
    int64_t stall_end_ms; /* of the last one */
    uint64_t token_losses;
    int64_t suffers_until_ms;
} RingTrouble; /* begins as all zeros */

enum { RING_STALL_MS = 300 }; /* without a delivery while a message waits: the ring is stalled */

typedef struct {
    uint32_t token_ms;     /* 0: Corosync did not respond, and @token_losses is unknown */
    uint64_t token_losses; /* Corosync's count, with its attempts at a new ring that timed out */
    bool stalled;          /* on this node, or on another one that reports it */
} RingSample;

/** ring_trouble_note: @now_ms: monotonic, above 0 */
void ring_trouble_note(RingTrouble *trouble, const RingSample *sample, int64_t now_ms);
bool ring_trouble_suffers(const RingTrouble *trouble, int64_t now_ms);
