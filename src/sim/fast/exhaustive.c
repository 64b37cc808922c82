#include "sim/fast/fast_priv.h"
#include "sim/usage.h"
#include <string.h>
#include <time.h>

/*
 * quorate-sim exhaustive links | pairs: not drawn, but all of them. Each case is one history with
 * faults at fixed times and a quiet end, in which everything must run again.
 */

typedef struct {
    guint count; /* how many cases */
    void (*make)(guint number, FastOptions *options, GArray *faults);
    const char *what;
} Cases;

static void
add(GArray *faults, FastFault kind, int64_t at_ms, int64_t lasts_ms, guint host, guint what)
{
    FaultPlan plan = { kind, at_ms, lasts_ms, host, what };
    g_array_append_val(faults, plan);
}

/* Five nodes, each of their ten links up or down, and no node or one of them without power. */
static void
make_links(guint number, FastOptions *options, GArray *faults)
{
    guint crash = number % 6, links = number / 6;

    options->hosts = 5;
    options->guests = 5;
    options->length_ms = 115000;
    options->profile = "fast";
    if (links != 0)
        add(faults, FAULT_LINKS, 20000, 30000, 0, links);
    if (crash > 0)
        add(faults, FAULT_CRASH, 24000, 35000, crash - 1, 0);
}

enum { GAPS = 4, HOSTS_OF_PAIR = 3, WHATS = 2 };

/* Three nodes, each kind of fault with each: on the same or another node, this long after it. */
static void
make_pairs(guint number, FastOptions *options, GArray *faults)
{
    static const int64_t gaps_ms[GAPS] = { 0, 1500, 4500, 9000 };
    static const guint whats[WHATS] = { 0x2f36d1c3, 0x918a5d04 };
    guint what = whats[number % WHATS], other = number / WHATS % HOSTS_OF_PAIR;
    int64_t gap_ms = gaps_ms[number / WHATS / HOSTS_OF_PAIR % GAPS];
    guint pair = number / WHATS / HOSTS_OF_PAIR / GAPS;

    options->hosts = 3;
    options->guests = 4;
    options->length_ms = 115000;
    options->profile = number % 2 == 0 ? "fast" : "steady";
    add(faults, (FastFault)(pair % FAULT_END), 20000, 12000, 1, what + pair);
    add(faults, (FastFault)(pair / FAULT_END), 20000 + gap_ms, 15000, 1 + other, what ^ pair);
}

static const Cases *
find_cases(const char *name)
{
    static const Cases links = { 1024 * 6, make_links, "link states of 5 nodes, with each crash" };
    static const Cases pairs = { FAULT_END * FAULT_END * GAPS * HOSTS_OF_PAIR * WHATS, make_pairs,
                                 "pairs of faults at 3 nodes" };

    if (g_strcmp0(name, "links") == 0)
        return &links;
    return g_strcmp0(name, "pairs") == 0 ? &pairs : NULL;
}

static bool
run_case(const Cases *cases, guint number, const char *out, bool first)
{
    g_autoptr(GArray) faults = g_array_new(FALSE, FALSE, sizeof(FaultPlan));
    FastOptions options = { 0 };
    FastResult result;

    cases->make(number, &options, faults);
    fast_run(number, &options, faults, &result);
    bool good = result.invariant == 0;
    if (!good && first)
        fast_report(number, &options, faults, &result, out);
    else if (!good)
        printf("case %u: invariant %d: %s\n", number, result.invariant, result.violation);
    fast_result_clear(&result);
    return good;
}

int
fast_exhaustive_main(int argc, char **argv)
{
    const Cases *cases = find_cases(argc > 1 ? argv[1] : NULL);
    const char *out = NULL;
    guint slice = 0, slices = 1, ran = 0, bad = 0;

    for (int i = 2; i + 1 < argc && cases != NULL; i += 2) {
        if (g_str_equal(argv[i], "--out"))
            out = argv[i + 1];
        else if (!g_str_equal(argv[i], "--slice")
                 || sscanf(argv[i + 1], "%u/%u", &slice, &slices) != 2 || slices == 0)
            cases = NULL;
    }
    if (cases == NULL || argc % 2 != 0)
        return SIM_WRONG_USAGE;
    for (guint number = slice % slices; number < cases->count; number += slices) {
        ran++;
        bad += !run_case(cases, number, out, bad == 0);
    }
    printf("%u of %u %s: %u violations\n", ran, cases->count, cases->what, bad);
    fprintf(stderr, "%.1f s of processor\n", (double)clock() / CLOCKS_PER_SEC);
    return bad > 0;
}
