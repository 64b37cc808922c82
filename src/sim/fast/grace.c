#include "sim/fast/fast_priv.h"

/* The grace after a time without a majority (S59), as cfs/core/grace.c decides it. */

static bool
is_voting(const Fast *fast, const Ring *ring, guint host)
{
    return ring->member[host] && proc_runs(fast->hosts[host], PROC_CFSD);
}

/* Every member that can know was without a majority. */
static bool
was_outage(const Fast *fast, const Ring *ring)
{
    bool any_knows = false;

    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];

        if (!is_voting(fast, ring, i) || host->is_new_voter)
            continue;
        if (!host->was_minority)
            return false;
        any_knows = true;
    }
    return fast->epoch > 1 && (any_knows || ring->size < net_members(fast->state));
}

static void
restart_clocks(Host *host)
{
    host->voter_mono_ms = host_mono(host);
    host->voter_raw_ms = host_now(host).raw_ms;
}

void
grace_open_ring(Fast *fast, const Ring *ring)
{
    bool has_grace = was_outage(fast, ring), has_returned = false;

    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];

        has_returned = has_returned || (ring->member[i] && fast->now_ms < host->awaited_ms);
        if (has_grace)
            host->awaited_ms = fast->now_ms + FAST_GRACE_MS;
        if (ring->member[i])
            host->awaited_ms = 0;
    }
    for (guint i = 0; i < fast->count; i++) {
        Host *member = fast->hosts[i];

        if (!is_voting(fast, ring, i))
            continue;
        member->was_minority = member->is_new_voter = false;
        if (has_grace)
            member->grace_ms = fast->now_ms + member->lrm_seat.timing.lapse_ms;
        bool restarts = has_grace || has_returned;
        if (restarts || member->last_epoch + 1 != ring->epoch) /* it missed one (S21) */
            restart_clocks(member);
    }
}

int64_t
grace_wait_left_ms(const Host *voter, const char *node)
{
    const Fast *fast = voter->fast;

    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];

        if (fast->now_ms < host->awaited_ms && g_str_equal(host->name, node))
            return host->awaited_ms - fast->now_ms;
    }
    return 0;
}
