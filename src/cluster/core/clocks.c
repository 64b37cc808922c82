#include "cluster/core/clocks.h"

enum {
    STEP_MS = 100,       /* a smaller change of a base is noise */
    OWN_CLOCK_MS = 500,  /* a system clock this close to the median is used as it is */
    DRIFT_DIVISOR = 100, /* two boot clocks drift apart by at most 1 % */
    /* Reports that waited in a stalled ring arrive together, so their delays differ. */
    SAME_DELAY_MS = 250,
    CONFIRM_AFTER_MS = 3 * SAME_DELAY_MS,
};

/* A system clock, in this node's boot time. */
typedef struct {
    int64_t base_ms;
    int64_t steady_since_ms;
    bool synchronized;
    int64_t boot_ahead_ms; /* its boot time minus ours */
    int64_t noted_ms;
    int64_t fastest_sent_ms; /* its boot time, of the first report that was about that fast */
    bool may_be_late;        /* no later report has confirmed that one's delay */
    bool ignored;            /* until then, because a delay would explain its offset */
} Clock;

struct Clocks {
    ClocksState state;
    bool synchronized;
    bool has_own;
    GHashTable *peers; /* node id -> Clock */
};

Clocks *
clocks_new(const ClocksState *state)
{
    Clocks *clocks = g_new0(Clocks, 1);

    clocks->state = *state;
    clocks->peers = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    return clocks;
}

void
clocks_free(Clocks *clocks)
{
    if (clocks != NULL) {
        g_hash_table_unref(clocks->peers);
        g_free(clocks);
    }
}

/* ------------------------------------------------------------------ measuring */

bool
clocks_note_own(Clocks *clocks, int64_t system_base_ms, bool synchronized, int64_t now_ms)
{
    ClocksState *state = &clocks->state;
    bool stepped = ABS(system_base_ms - state->system_base_ms) > STEP_MS;

    if (stepped) {
        state->system_base_ms = system_base_ms;
        /* A daemon that has just started knows no other clock yet. */
        state->agreed = state->agreed && !clocks->has_own;
    }
    if (stepped || ABS(state->system_base_ms - state->base_ms) > CLOCK_OFFSET_MAX_MS) {
        state->steady_since_ms = now_ms;
    }
    clocks->synchronized = synchronized;
    clocks->has_own = true;
    return stepped;
}

ClockReport
clocks_own_report(const Clocks *clocks, int64_t now_ms)
{
    return (ClockReport){ .boot_ms = now_ms,
                          .base_ms = clocks->state.system_base_ms,
                          .steady_since_ms = clocks->state.steady_since_ms,
                          .synchronized = clocks->synchronized };
}

static const Clock *
find_peer(const Clocks *clocks, uint32_t node)
{
    return g_hash_table_lookup(clocks->peers, GUINT_TO_POINTER(node));
}

static void
store_peer(Clocks *clocks, uint32_t node, const Clock *clock)
{
    g_hash_table_insert(clocks->peers, GUINT_TO_POINTER(node), g_memdup2(clock, sizeof *clock));
}

void
clocks_note_report(Clocks *clocks, uint32_t node, const ClockReport *report, int64_t now_ms)
{
    const Clock *before = find_peer(clocks, node);
    Clock clock = { .synchronized = report->synchronized,
                    .boot_ahead_ms = report->boot_ms - now_ms,
                    .noted_ms = now_ms,
                    .fastest_sent_ms = report->boot_ms,
                    .may_be_late = true,
                    .ignored = clocks->state.agreed };

    /* A delay can only make the sender appear to be behind, so the fastest report is the best. */
    if (before != NULL) {
        int64_t faster_ms = clock.boot_ahead_ms - before->boot_ahead_ms;

        if (faster_ms <= SAME_DELAY_MS) {
            clock.fastest_sent_ms = before->fastest_sent_ms;
        }
        bool confirms = faster_ms >= -SAME_DELAY_MS
                        && report->boot_ms - clock.fastest_sent_ms >= CONFIRM_AFTER_MS;
        clock.may_be_late = before->may_be_late && !confirms;
        clock.ignored = before->ignored;
        clock.boot_ahead_ms =
            MAX(clock.boot_ahead_ms,
                before->boot_ahead_ms - ((now_ms - before->noted_ms) / DRIFT_DIVISOR));
    }
    clock.base_ms = report->base_ms + clock.boot_ahead_ms;
    clock.steady_since_ms = report->steady_since_ms - clock.boot_ahead_ms;
    clock.ignored =
        clock.ignored && clock.may_be_late && clock.base_ms < clocks->state.base_ms - OWN_CLOCK_MS;
    store_peer(clocks, node, &clock);
}

bool
clocks_are_confirmed(const Clocks *clocks)
{
    GHashTableIter iter;
    gpointer peer;

    g_hash_table_iter_init(&iter, clocks->peers);
    while (g_hash_table_iter_next(&iter, NULL, &peer)) {
        if (((const Clock *)peer)->may_be_late) {
            return false;
        }
    }
    return true;
}

void
clocks_forget(Clocks *clocks, uint32_t node)
{
    g_hash_table_remove(clocks->peers, GUINT_TO_POINTER(node));
}

/* ------------------------------------------------------------------ choosing */

static gint
by_base(gconstpointer a, gconstpointer b)
{
    int64_t first = ((const Clock *)a)->base_ms;
    int64_t second = ((const Clock *)b)->base_ms;

    return (first > second) - (first < second);
}

/* Between the two middle clocks of an even number. */
static const Clock *
more_credible(const Clock *a, const Clock *b)
{
    if (a->synchronized != b->synchronized) {
        return a->synchronized ? a : b;
    }
    return a->steady_since_ms <= b->steady_since_ms ? a : b;
}

/* Returns: (transfer full) (element-type Clock): with this node's, sorted by base */
static GArray *
counted_clocks(const Clocks *clocks)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(Clock));
    Clock own = { .base_ms = clocks->state.system_base_ms,
                  .steady_since_ms = clocks->state.steady_since_ms,
                  .synchronized = clocks->synchronized };
    GHashTableIter iter;
    gpointer peer;

    g_array_append_val(all, own);
    g_hash_table_iter_init(&iter, clocks->peers);
    while (g_hash_table_iter_next(&iter, NULL, &peer)) {
        if (!((const Clock *)peer)->ignored) {
            g_array_append_vals(all, peer, 1);
        }
    }
    g_array_sort(all, by_base);
    return all;
}

static int64_t
median_base_ms(const GArray *all, int64_t own_base_ms)
{
    const Clock *median = more_credible(&g_array_index(all, Clock, (all->len - 1) / 2),
                                        &g_array_index(all, Clock, all->len / 2));

    return ABS(median->base_ms - own_base_ms) <= OWN_CLOCK_MS ? own_base_ms : median->base_ms;
}

const ClocksState *
clocks_choose(Clocks *clocks, unsigned configured)
{
    ClocksState *state = &clocks->state;
    g_autoptr(GArray) all = counted_clocks(clocks);
    bool majority = 2 * all->len > configured;

    if (majority || !state->agreed) {
        int64_t base_ms = median_base_ms(all, state->system_base_ms);

        if (base_ms == state->system_base_ms || ABS(base_ms - state->base_ms) > STEP_MS) {
            state->base_ms = base_ms;
        }
        state->agreed = majority;
    }
    return state;
}

bool
clocks_offset(const Clocks *clocks, uint32_t node, int64_t *offset_ms)
{
    const Clock *peer = find_peer(clocks, node);

    if (peer == NULL || peer->ignored) {
        return false;
    }
    *offset_ms = peer->base_ms - clocks->state.base_ms;
    return true;
}

bool
clocks_boot_time(const Clocks *clocks, uint32_t node, int64_t now_ms, int64_t *boot_ms)
{
    const Clock *peer = find_peer(clocks, node);

    if (peer == NULL) {
        return false;
    }
    *boot_ms = now_ms + peer->boot_ahead_ms;
    return true;
}
