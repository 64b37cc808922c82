#include <string.h>
#include "guest/core/migration.h"

static void
test_fate(void)
{
    static const struct {
        const char *run, *mig;
        MigrationFate fate;
    } cases[] = {
        { "a", "m", MIGRATION_MOVING },   { "a", NULL, MIGRATION_SOURCE },
        { "m", NULL, MIGRATION_TARGET },  { "x", NULL, MIGRATION_NOBODY },
        { NULL, NULL, MIGRATION_NOBODY }, { NULL, "m", MIGRATION_MOVING },
        { "a", "n", MIGRATION_SOURCE },   { "m", "n", MIGRATION_TARGET },
        { "x", "n", MIGRATION_NOBODY },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("run %s, migration %s", cases[i].run, cases[i].mig);
        g_assert_cmpint(migration_fate("m", "a", cases[i].run, cases[i].mig), ==, cases[i].fate);
    }
}

/* ------------------------------------------------------------------ every history of two sides */

/*
 * Both sides, the records, and all that QEMU and the world may do: every state that can be reached
 * is visited. The source's QEMU behaves as 7.2 does: when its stream fails it lets the guest run on
 * by itself, even if the target has all of it.
 */
typedef struct {
    unsigned record : 2;             /* MIGRATION_MOVING, _SOURCE, _TARGET */
    unsigned source : 4, target : 4; /* MigrationQemu */
    unsigned source_runs : 1, target_runs : 1;
    unsigned continued : 1;
    unsigned source_seen : 3, target_seen : 3; /* newest fate that each has read */
    unsigned source_done : 1, target_done : 1;
    unsigned told : 1; /* target: the source was asked, and stood still for good */
    unsigned cancelled : 1;
    unsigned asked : 1; /* post-copy: a COMMIT is under way, and comes at any time or never */
} World;

#define WORLDS (1 << 24)

static guint
pack(const World *w)
{
    return w->record | w->source << 2 | w->target << 6 | w->source_runs << 10 | w->target_runs << 11
           | w->continued << 12 | w->source_seen << 13 | w->target_seen << 16 | w->source_done << 19
           | w->target_done << 20 | w->told << 21 | w->cancelled << 22 | w->asked << 23;
}

typedef struct {
    GArray *todo; /* World */
    guint8 *seen;
    guint states, ended_here, ended_there;
    bool early; /* post-copy */
} Search;

static void
visit(Search *search, World world)
{
    guint key = pack(&world);

    g_assert_cmpuint(key, <, WORLDS);
    g_assert_false(world.source_runs && world.target_runs); /* P1 */
    g_assert_false(search->early && world.source_runs
                   && world.record == MIGRATION_TARGET); /* S49 */
    if (!search->seen[key]) {
        search->seen[key] = 1;
        search->states++;
        g_array_append_val(search->todo, world);
    }
}

static void
decide(World *world, MigrationFate fate)
{
    if (world->record == MIGRATION_MOVING) {
        world->record = fate;
    }
}

static void
let_source_act(Search *search, World w, bool cancel, bool stalled, bool lost, bool refused)
{
    MigrationView view = { .fate = w.source_seen,
                           .qemu = w.source,
                           .continued = w.continued,
                           .cancel = cancel,
                           .cancelled = w.cancelled,
                           .early = search->early,
                           .asked = w.asked,
                           .stalled = stalled,
                           .peer_lost = lost,
                           .refused = refused };

    switch (migration_source_next(&view)) {
    case MIGRATION_CANCEL:
        w.cancelled = true;
        visit(search, w); /* it takes a moment */
        w.source = MIGRATION_QEMU_FAILED;
        w.source_runs = w.source_runs || !search->early; /* `stop` came before */
        break;
    case MIGRATION_CONTINUE:
        w.continued = true;
        w.source = MIGRATION_QEMU_DEVICE;
        break;
    case MIGRATION_COMMIT:
        if (search->early) {
            w.asked = true;
        } else {
            decide(&w, MIGRATION_TARGET);
        }
        break;
    case MIGRATION_ABORT:
        decide(&w, MIGRATION_SOURCE);
        break;
    case MIGRATION_RECOVER:
        w.source = MIGRATION_QEMU_POSTCOPY;
        break;
    case MIGRATION_RESUME:
        w.source_runs = true;
        w.source_done = true;
        break;
    case MIGRATION_END:
        /* Memory that the guest runs on over there is not thrown away. */
        g_assert_false(
            w.record == MIGRATION_TARGET && !lost && w.target_runs
            && (w.source == MIGRATION_QEMU_POSTCOPY || w.source == MIGRATION_QEMU_INTERRUPTED));
        w.source = MIGRATION_QEMU_GONE;
        w.source_runs = false;
        w.source_done = true;
        break;
    default:
        return;
    }
    visit(search, w);
}

static void
let_target_act(Search *search, World w, bool cancel, bool stalled, bool lost, bool refused)
{
    MigrationView view = { .fate = w.target_seen,
                           .qemu = w.target,
                           .cancel = cancel,
                           .stalled = stalled,
                           .peer_lost = lost,
                           .refused = refused,
                           .early = search->early,
                           .peer_completed = w.told };

    switch (migration_target_next(&view)) {
    case MIGRATION_COMMIT:
        decide(&w, MIGRATION_TARGET);
        break;
    case MIGRATION_ABORT:
        decide(&w, MIGRATION_SOURCE);
        break;
    case MIGRATION_RUN:
        w.target_runs = true;
        w.target_done = true;
        break;
    case MIGRATION_END:
        w.target = MIGRATION_QEMU_GONE;
        w.target_runs = false;
        w.target_done = true;
        break;
    default:
        return;
    }
    visit(search, w);
}

static void
let_source_qemu_act(Search *search, World w)
{
    World next = w;

    next.source = MIGRATION_QEMU_GONE;
    next.source_runs = false;
    visit(search, next);
    if (w.source == MIGRATION_QEMU_ACTIVE) {
        next = w;
        next.source = MIGRATION_QEMU_PRE_SWITCHOVER;
        next.source_runs = false;
        visit(search, next);
    }
    bool under_way = w.source == MIGRATION_QEMU_ACTIVE || w.source == MIGRATION_QEMU_PRE_SWITCHOVER
                     || w.source == MIGRATION_QEMU_DEVICE;
    if (under_way) { /* the stream breaks, in the last moment too */
        next = w;
        next.source = MIGRATION_QEMU_FAILED;
        next.source_runs = next.source_runs || !search->early;
        visit(search, next);
    }
    if (search->early && w.source == MIGRATION_QEMU_DEVICE) {
        next = w;
        next.source = MIGRATION_QEMU_POSTCOPY;
        visit(search, next);
    }
    if (w.source == MIGRATION_QEMU_POSTCOPY) {
        next = w;
        next.source = w.target == MIGRATION_QEMU_COMPLETED ? MIGRATION_QEMU_COMPLETED
                                                           : MIGRATION_QEMU_INTERRUPTED;
        visit(search, next);
    }
    if (w.source == MIGRATION_QEMU_DEVICE && w.target == MIGRATION_QEMU_COMPLETED) {
        next = w;
        next.source = MIGRATION_QEMU_COMPLETED; /* the return path has said so */
        visit(search, next);
    }
}

static void
let_target_qemu_act(Search *search, World w)
{
    World next = w;

    next.target = MIGRATION_QEMU_GONE;
    next.target_runs = false;
    visit(search, next);
    if (w.source == MIGRATION_QEMU_DEVICE && w.target == MIGRATION_QEMU_ACTIVE) {
        next = w;
        next.target = MIGRATION_QEMU_COMPLETED;
        visit(search, next);
    }
    if (w.source == MIGRATION_QEMU_POSTCOPY
        && (w.target == MIGRATION_QEMU_ACTIVE || w.target == MIGRATION_QEMU_POSTCOPY)) {
        next = w;
        next.target =
            w.target == MIGRATION_QEMU_ACTIVE ? MIGRATION_QEMU_POSTCOPY : MIGRATION_QEMU_COMPLETED;
        visit(search, next);
    }
}

static void
step(Search *search, World w)
{
    World next = w;

    for (int bits = 0; bits < 16; bits++) {
        if (!w.source_done) {
            let_source_act(search, w, bits & 1, bits & 2, bits & 4, bits & 8);
        }
        if (!w.target_done) {
            let_target_act(search, w, bits & 1, bits & 2, bits & 4, bits & 8);
        }
    }
    let_source_qemu_act(search, w);
    let_target_qemu_act(search, w);
    if (w.asked) {
        decide(&next, MIGRATION_TARGET);
        visit(search, next);
        next = w;
    }
    next.source_seen = w.record;
    visit(search, next);
    next.source_seen = MIGRATION_UNKNOWN;
    visit(search, next);
    next = w;
    next.target_seen = w.record;
    visit(search, next);
    next.target_seen = MIGRATION_UNKNOWN;
    visit(search, next);
    if (w.source == MIGRATION_QEMU_COMPLETED || w.source == MIGRATION_QEMU_GONE) {
        next = w;
        next.told = true;
        visit(search, next);
    }
}

static void
test_never_twice(gconstpointer early)
{
    Search search = { .todo = g_array_new(FALSE, FALSE, sizeof(World)),
                      .seen = g_malloc0(WORLDS),
                      .early = early != NULL };
    World start = { .record = MIGRATION_MOVING,
                    .source = MIGRATION_QEMU_ACTIVE,
                    .target = MIGRATION_QEMU_ACTIVE,
                    .source_runs = true,
                    .source_seen = MIGRATION_UNKNOWN,
                    .target_seen = MIGRATION_UNKNOWN };

    visit(&search, start);
    while (search.todo->len > 0) {
        World w = g_array_index(search.todo, World, search.todo->len - 1);

        g_array_set_size(search.todo, search.todo->len - 1);
        search.ended_there += w.target_runs && w.source_done;
        search.ended_here += w.source_runs && w.source_done && w.target_done;
        step(&search, w);
    }
    g_test_message("%u states", search.states);
    g_assert_cmpuint(search.ended_here, >, 0);
    g_assert_cmpuint(search.ended_there, >, 0);
    g_array_unref(search.todo);
    g_free(search.seen);
}

/* ------------------------------------------------------------------ progress */

static void
test_progress(void)
{
    static const char text[] =
        "{\"status\":\"active\",\"expected-downtime\":300,\"cpu-throttle-percentage\":20,"
        "\"ram\":{\"transferred\":209715200,\"remaining\":104857600,\"total\":1073741824,"
        "\"mbps\":922.7468,\"dirty-sync-count\":3,\"dirty-pages-rate\":10,\"page-size\":4096}}";
    g_autoptr(JsonObject) answer = q_json_parse_object(text, -1, NULL);
    MigrationProgress progress;

    migration_progress_read(answer, &progress);
    g_autofree char *line = migration_progress_text(&progress);
    g_assert_cmpstr(line, ==,
                    "migration active, transferred 200.0 MiB of 1.0 GiB VM-state, 110.0 MiB/s, "
                    "remaining 100.0 MiB, expected downtime 300 ms, VM slowed by 20 %");
    g_assert_cmpint(progress.dirty_bytes_s, ==, 40960);
    migration_progress_clear(&progress);
}

static void
test_time_left(void)
{
    /* clang-format off */
    static const struct { MigrationQemu qemu; int passes; uint64_t remaining, sent, zero, dirty_s; const char *text; } cases[] = {
        { MIGRATION_QEMU_ACTIVE,   1, 1000,       0,       0,        0,       "unknown" },
        { MIGRATION_QEMU_ACTIVE,   2, 1000,       2000000, 0,        1000000, "unknown" },
        { MIGRATION_QEMU_ACTIVE,   1, 1000,       2000000, 0,        0,       "00:00:01" },
        { MIGRATION_QEMU_ACTIVE,   1, 45000000,   2000000, 16000000, 0,       "00:00:05" },
        { MIGRATION_QEMU_ACTIVE,   2, 45000000,   2000000, 16000000, 500000,  "00:01:30" },
        { MIGRATION_QEMU_POSTCOPY, 9, 45000000,   2000000, 0,        2000000, "00:00:45" },
        { MIGRATION_QEMU_ACTIVE,   1, 1ULL << 40, 2000000, 0,        0,       "305:25:12" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        MigrationProgress progress = { .qemu = cases[i].qemu,
                                       .remaining_bytes = cases[i].remaining,
                                       .passes = cases[i].passes,
                                       .transferred_bytes = cases[i].sent,
                                       .zero_bytes = cases[i].zero,
                                       .dirty_bytes_s = cases[i].dirty_s,
                                       .total_ms = 2000 };
        g_autofree char *text = migration_time_left_text(&progress);

        g_assert_cmpstr(text, ==, cases[i].text);
    }
}

static void
test_stops_soon(void)
{
    MigrationProgress progress = { .qemu = MIGRATION_QEMU_ACTIVE, .remaining_bytes = 10000000 };

    g_assert_false(migration_stops_soon(&progress, 1000)); /* no speed is known yet */
    progress.mbit_s = 800;
    g_assert_false(migration_stops_soon(&progress, 100));
    g_assert_true(migration_stops_soon(&progress, 101));
    progress.qemu = MIGRATION_QEMU_PRE_SWITCHOVER;
    g_assert_true(migration_stops_soon(&progress, 0));
}

static MigrationVerdict
passes(MigrationConvergence *state, int from, int count, uint64_t remaining, int throttle)
{
    MigrationVerdict verdict = MIGRATION_CONVERGES;

    for (int pass = from; pass < from + count && verdict == MIGRATION_CONVERGES; pass++) {
        MigrationProgress progress = { .passes = pass,
                                       .remaining_bytes = remaining,
                                       .throttle_percent = throttle };
        verdict = migration_converges(state, &progress);
    }
    return verdict;
}

static void
test_convergence(void)
{
    MigrationConvergence state = { .downtime_ms = 100, .cap_ms = 300 };

    g_assert_cmpint(passes(&state, 1, 7, 1000, 0), ==, MIGRATION_CONVERGES);
    g_assert_cmpint(passes(&state, 8, 1, 1000, 0), ==, MIGRATION_MORE_DOWNTIME);
    g_assert_cmpint(state.downtime_ms, ==, 200);
    g_assert_cmpint(passes(&state, 9, 6, 1000, 20), ==, MIGRATION_MORE_DOWNTIME);
    g_assert_cmpint(state.downtime_ms, ==, 300); /* the cap */
    g_assert_cmpint(passes(&state, 15, 50, 1000, 70), ==, MIGRATION_CONVERGES);
    g_assert_cmpint(passes(&state, 65, 1, 900, 80), ==, MIGRATION_CONVERGES); /* less: hope again */
    g_assert_cmpint(passes(&state, 66, MIGRATION_HOPELESS_PASSES, 900, 80), ==, MIGRATION_HOPELESS);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/migration/fate", test_fate);
    g_test_add_data_func("/guest/migration/never-twice", NULL, test_never_twice);
    g_test_add_data_func("/guest/migration/never-twice-post-copy", "early", test_never_twice);
    g_test_add_func("/guest/migration/progress", test_progress);
    g_test_add_func("/guest/migration/stops-soon", test_stops_soon);
    g_test_add_func("/guest/migration/convergence", test_convergence);
    g_test_add_func("/migration/time-left", test_time_left);
    return g_test_run();
}
