#include "bench.h"
#include "cfs/core/replica_priv.h"

/*
 * A replica that waits for others asks for no wake-up that cannot help: after a tick and an idle
 * step, its next one is later. Anything else is a processor used up while a disk or a ring stands.
 */

static void
assert_sleeps(Bench *bench)
{
    for (int tick = 0; tick < 500; tick++) {
        bench->now_ms += 20;
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_TICK });
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_IDLE });
        g_assert_cmpint(replica_wake_ms(bench->replica), >, bench->now_ms);
    }
}

static void
test_quiet(void)
{
    g_autoptr(Bench) bench = bench_new(true);

    g_assert_cmpint(bench_write(bench, "a", "1"), ==, UPDATE_DONE);
    assert_sleeps(bench);
}

/* An update is accepted, and its disk does not take it. */
static void
test_disk_fails(void)
{
    g_autoptr(Bench) bench = bench_new(true);

    bench->disk_fails = true;
    g_assert_cmpint(bench_write(bench, "a", "1"), !=, UPDATE_DONE);
    assert_sleeps(bench);
}

/* No view at all: what was under way is given up in bounded time, then there is silence. */
static void
test_no_view(void)
{
    g_autoptr(Bench) bench = bench_new(true);

    bench->disk_fails = true;
    bench_write(bench, "a", "1");
    bench->answered = false;
    bench_step(bench, (ReplicaInput){ .kind = REPLICA_VIEW });
    for (int tick = 0; tick < 40 && !bench->answered; tick++) {
        bench->now_ms += 50;
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_TICK });
    }
    g_assert_true(bench->answered);
    g_assert_cmpint(bench->answer.code, ==, UPDATE_UNKNOWN);
    assert_sleeps(bench);
}

/* A renewal that nobody can hear any more ends by itself, without a view to send it in. */
static void
test_renewal_ends(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    LeaseOp take = {
        .kind = LEASE_TAKE, .name = "x", .process = "p", .hold_ms = 4000, .lapse_ms = 8000
    };
    UpdateResult grant = bench_lease(bench, &take);
    LeaseOp renew = { .kind = LEASE_RENEW, .name = "x", .generation = grant.generation };

    g_assert_cmpint(grant.code, ==, UPDATE_DONE);
    bench_step(bench, (ReplicaInput){ .kind = REPLICA_VIEW });
    bench->answered = false;
    bench_step(bench, (ReplicaInput){ .kind = REPLICA_LEASE,
                                      .request = { .client = 1, .id = 7, .op = &renew } });
    g_assert_false(bench->answered);
    assert_sleeps(bench);
    g_assert_true(bench->answered);
    g_assert_cmpint(bench->answer.code, ==, UPDATE_OVER);
}

/* A write waits for updates that are on their way, but not for ever while they keep coming. */
static void
test_write_begins(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Replica *r = bench->replica;
    Item *coming = g_new0(Item, 1); /* not confirmed yet, and always new */

    assert_sleeps(bench); /* all of the beginning is written */
    uint64_t last_token = r->last_token;
    int64_t from_ms = bench->now_ms;
    r->check_all_invariants = false; /* no message has delivered this item */
    coming->position = r->plan->item + 1;
    coming->parts = g_array_new(FALSE, FALSE, sizeof(ItemPart));
    g_queue_push_tail(&r->plan->items, coming);
    r->tip_dirty = true;
    while (r->last_token == last_token && bench->now_ms - from_ms < 1000) {
        coming->since_ms = bench->now_ms;
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_IDLE });
    }
    g_assert_cmpint(bench->now_ms - from_ms, >=, ROUND_MAX_MS);
    g_assert_cmpint(bench->now_ms - from_ms, <=, ROUND_MAX_MS + 5);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/core/wake/quiet", test_quiet);
    g_test_add_func("/cfs/core/wake/disk-fails", test_disk_fails);
    g_test_add_func("/cfs/core/wake/no-view", test_no_view);
    g_test_add_func("/cfs/core/wake/renewal-ends", test_renewal_ends);
    g_test_add_func("/cfs/core/wake/write-begins", test_write_begins);
    return g_test_run();
}
