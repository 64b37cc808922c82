#include "cluster/core/ring_trouble.h"
#include <glib.h>

enum {
    /* Corosync repeats a token after a quarter of its timeout, so one loss stays below this. */
    STALLED_PERCENT = 40,
    MEMORY_TOKENS = 4,
};

void
ring_trouble_note(RingTrouble *trouble, const RingSample *sample, int64_t now_ms)
{
    int64_t memory_ms = (int64_t)sample->token_ms * MEMORY_TOKENS;

    if (sample->token_ms == 0) {
        return;
    }
    if (now_ms - trouble->stall_end_ms > memory_ms) {
        trouble->stalled_ms = 0;
    }
    if (sample->stalled) {
        /* A long gap between two samples is a delay of this process, and no evidence. */
        trouble->stalled_ms +=
            trouble->was_stalled ? MIN(now_ms - trouble->polled_ms, RING_STALL_MS) : 0;
        trouble->stall_end_ms = now_ms;
    }
    bool stalls =
        sample->stalled && trouble->stalled_ms >= (int64_t)sample->token_ms * STALLED_PERCENT / 100;
    bool lost_token = trouble->polled_ms != 0 && now_ms - trouble->polled_ms <= memory_ms
                      && sample->token_losses > trouble->token_losses;

    if (stalls || lost_token) {
        trouble->suffers_until_ms = now_ms + memory_ms;
    }
    trouble->was_stalled = sample->stalled;
    trouble->token_losses = sample->token_losses;
    trouble->polled_ms = now_ms;
}

bool
ring_trouble_suffers(const RingTrouble *trouble, int64_t now_ms)
{
    return now_ms < trouble->suffers_until_ms;
}
