#include "cluster/core/clocks.h"

enum { NODES_MAX = 5, HOUR_MS = 3600 * 1000 };

static const int64_t true_base_ms = INT64_C(1800000000000);

/* Nodes 0 to @count - 1. Node N has booted N hours before time 0. */
typedef struct {
    unsigned count;
    int64_t now_ms;
    Clocks *clocks[NODES_MAX];
    int64_t error_ms[NODES_MAX];
    bool synchronized[NODES_MAX];
    bool offline[NODES_MAX];
} World;

static void
world_clear(World *world)
{
    for (unsigned i = 0; i < world->count; i++) {
        clocks_free(world->clocks[i]);
    }
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(World, world_clear)

static int64_t
boot_ms(const World *world, unsigned node)
{
    return world->now_ms + ((int64_t)node * HOUR_MS);
}

/* Ten seconds pass, and every node reports. */
static void
exchange(World *world)
{
    world->now_ms += 10000;
    for (unsigned from = 0; from < world->count; from++) {
        if (world->clocks[from] == NULL) {
            world->clocks[from] = clocks_new(&(ClocksState){ 0 });
        }
        clocks_note_own(world->clocks[from],
                        true_base_ms + world->error_ms[from] - ((int64_t)from * HOUR_MS),
                        world->synchronized[from], boot_ms(world, from));
    }
    for (unsigned to = 0; to < world->count; to++) {
        for (unsigned from = 0; from < world->count; from++) {
            ClockReport report = clocks_own_report(world->clocks[from], boot_ms(world, from));

            if (world->offline[from] || world->offline[to]) {
                clocks_forget(world->clocks[to], from);
            } else if (from != to) {
                clocks_note_report(world->clocks[to], from, &report, boot_ms(world, to));
            }
        }
        clocks_choose(world->clocks[to], world->count);
    }
}

static void
assert_cluster_error(World *world, int64_t error_ms)
{
    exchange(world);
    for (unsigned i = 0; i < world->count; i++) {
        int64_t time_ms =
            clocks_choose(world->clocks[i], world->count)->base_ms + boot_ms(world, i);

        g_assert_cmpint(time_ms - world->now_ms - true_base_ms, ==, error_ms);
    }
}

static void
test_one_wrong_clock(void)
{
    for (unsigned count = 2; count <= NODES_MAX; count++) {
        for (unsigned wrong = 0; wrong < count; wrong++) {
            g_auto(World) world = { .count = count };
            int64_t offset_ms = 0;

            assert_cluster_error(&world, 0);
            world.error_ms[wrong] = (int64_t)-2 * HOUR_MS;
            assert_cluster_error(&world, 0);
            world.error_ms[wrong] = 30000;
            assert_cluster_error(&world, 0);
            g_assert_true(clocks_offset(world.clocks[(wrong + 1) % count], wrong, &offset_ms));
            g_assert_cmpint(offset_ms, ==, 30000);
        }
    }
}

/* The wrong clock does not take over when the others fail, one after the other. */
static void
test_failures(void)
{
    g_auto(World) world = { .count = 3, .error_ms = { HOUR_MS } };

    assert_cluster_error(&world, 0);
    world.offline[2] = true;
    assert_cluster_error(&world, 0);
    world.offline[1] = true;
    assert_cluster_error(&world, 0);

    /* The last node can still be set. */
    world.error_ms[0] = 5000;
    exchange(&world);
    g_assert_cmpint(clocks_choose(world.clocks[0], 3)->base_ms, ==, true_base_ms + 5000);
}

static void
test_all_are_set(void)
{
    g_auto(World) world = { .count = 3 };

    assert_cluster_error(&world, 0);
    world.error_ms[0] = world.error_ms[1] = HOUR_MS;
    assert_cluster_error(&world, HOUR_MS);
}

static void
test_synchronized_clock_wins_a_tie(void)
{
    g_auto(World) world = { .count = 2, .error_ms = { HOUR_MS, HOUR_MS } };

    assert_cluster_error(&world, HOUR_MS);
    world.error_ms[1] = 0;
    assert_cluster_error(&world, HOUR_MS);
    world.synchronized[1] = true;
    assert_cluster_error(&world, 0);
}

static void
test_delayed_report(void)
{
    g_auto(World) world = { .count = 2 };
    int64_t value_ms = 0;

    exchange(&world);
    ClockReport report = clocks_own_report(world.clocks[1], boot_ms(&world, 1));
    world.now_ms += 20000;
    clocks_note_report(world.clocks[0], 1, &report, world.now_ms);
    g_assert_true(clocks_offset(world.clocks[0], 1, &value_ms));
    g_assert_cmpint(ABS(value_ms), <=, 200);
    g_assert_true(clocks_boot_time(world.clocks[0], 1, world.now_ms, &value_ms));
    g_assert_cmpint(ABS(value_ms - boot_ms(&world, 1)), <=, 200);
}

/* Node 1 returns. Its first two reports wait in a stalled ring, and arrive together. */
static void
test_delayed_first_report(void)
{
    g_auto(World) world = { .count = 2, .synchronized = { false, true } };
    int64_t offset_ms = 0;

    exchange(&world);
    exchange(&world);
    Clocks *clocks = world.clocks[0];
    g_assert_true(clocks_are_confirmed(clocks));
    clocks_forget(clocks, 1);
    for (int64_t age_ms = 9000; age_ms >= 8000; age_ms -= 1000) {
        ClockReport report = clocks_own_report(world.clocks[1], boot_ms(&world, 1) - age_ms);

        clocks_note_report(clocks, 1, &report, world.now_ms);
        g_assert_cmpint(clocks_choose(clocks, 2)->base_ms, ==, true_base_ms);
        g_assert_false(clocks_offset(clocks, 1, &offset_ms));
        g_assert_false(clocks_are_confirmed(clocks));
    }
    assert_cluster_error(&world, 0);
    g_assert_true(clocks_offset(clocks, 1, &offset_ms));
    g_assert_cmpint(offset_ms, ==, 0);

    /* A clock that really is behind counts from its second report. */
    clocks_forget(clocks, 1);
    world.error_ms[1] = -9000;
    exchange(&world);
    assert_cluster_error(&world, -9000);
    g_assert_true(clocks_are_confirmed(clocks));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/clocks/one-wrong-clock", test_one_wrong_clock);
    g_test_add_func("/clocks/failures", test_failures);
    g_test_add_func("/clocks/all-are-set", test_all_are_set);
    g_test_add_func("/clocks/synchronized-wins", test_synchronized_clock_wins_a_tie);
    g_test_add_func("/clocks/delayed-report", test_delayed_report);
    g_test_add_func("/clocks/delayed-first-report", test_delayed_first_report);
    return g_test_run();
}
