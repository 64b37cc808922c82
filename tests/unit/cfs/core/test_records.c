#include "bench.h"

/* Leases and records on one node: generations, conditions on them, and the proofs of S34. */

static UpdateResult
take(Bench *bench, const char *name)
{
    return bench_lease(
        bench,
        &(LeaseOp){
            .kind = LEASE_TAKE, .name = name, .process = "p", .hold_ms = 4000, .lapse_ms = 8000 });
}

static UpdateResult
lease_call(Bench *bench, LeaseOpKind kind, const char *name, Generation generation)
{
    return bench_lease(bench, &(LeaseOp){ .kind = kind,
                                          .name = name,
                                          .generation = generation,
                                          .sent_ms = bench->now_ms });
}

/* S18: every grant has a generation above all before it, also after a restart. */
static void
test_generations_rise(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Generation last = { 0 };

    for (int i = 0; i < 6; i++) {
        UpdateResult result = take(bench, "ha_manager_lock");
        g_assert_cmpint(result.code, ==, UPDATE_DONE);
        g_assert_cmpint(generation_compare(result.generation, last), >, 0);
        if (i % 2 == 1)
            g_assert_cmpint(
                lease_call(bench, LEASE_RELEASE, "ha_manager_lock", result.generation).code, ==,
                UPDATE_DONE);
        last = result.generation;
        if (i == 3)
            bench_restart(bench);
    }
}

/* S61: the times change, the generation stays, and a request takes effect at most once. */
static void
test_times(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    const char *name = "ha_manager_lock";
    Generation generation = take(bench, name).generation;
    LeaseOp change = { .kind = LEASE_TIMES,
                       .name = name,
                       .generation = generation,
                       .hold_ms = 30000,
                       .fires_ms = 32000,
                       .lapse_ms = 34000 };
    Clocks now = { 0 };
    LeaseView view;

    g_assert_cmpint(lease_call(bench, LEASE_RENEW, name, generation).code, ==, UPDATE_DONE);
    g_assert_cmpint(bench_lease(bench, &change).code, ==, UPDATE_DONE);
    g_assert_cmpint(bench_lease(bench, &change).code, ==, UPDATE_CONFLICT);
    bench->now_ms += 20000;
    g_assert_cmpint(lease_call(bench, LEASE_RENEW, name, generation).code, ==, UPDATE_DONE);

    bench_restart(bench);
    g_assert_true(replica_lease(bench->replica, name, &now, &view));
    g_assert_cmpint(generation_compare(view.generation, generation), ==, 0);
    g_assert_cmpint(view.lapse_ms, ==, 34000);
    g_assert_cmpint(view.fires_ms, ==, 32000);
    change.serial = view.serial;
    change.lapse_ms = 31000;
    g_assert_cmpint(bench_lease(bench, &change).code, ==, UPDATE_BAD);

    change.lapse_ms = 40000;
    take(bench, name);
    g_assert_cmpint(bench_lease(bench, &change).code, ==, UPDATE_OVER);
    g_assert_true(replica_lease(bench->replica, name, &now, &view));
    g_assert_cmpuint(view.serial, ==, 0);
}

static void
test_renew(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Generation generation = take(bench, "ha_manager_lock").generation;

    UpdateResult heard = lease_call(bench, LEASE_RENEW, "ha_manager_lock", generation);
    g_assert_cmpint(heard.code, ==, UPDATE_DONE);
    bench->now_ms += 4001; /* S20: K has passed since; nothing brings it back */
    g_assert_cmpint(lease_call(bench, LEASE_RENEW, "ha_manager_lock", generation).code, ==,
                    UPDATE_OVER);
    Generation wrong = { generation.epoch, generation.sequence + 1 };
    g_assert_cmpint(lease_call(bench, LEASE_RENEW, "ha_manager_lock", wrong).code, ==, UPDATE_OVER);
    g_assert_cmpint(lease_call(bench, LEASE_RELEASE, "ha_manager_lock", wrong).code, ==,
                    UPDATE_OVER);
}

/* Another's lease that was never held is fenced by taking it; only giving it back frees it. */
static void
test_fenced(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Generation fence = take(bench, "ha_agent_node2_lock").generation;
    LeaseView view;

    g_assert_true(replica_lease(bench->replica, "ha_agent_node2_lock", &(Clocks){ 0 }, &view));
    g_assert_cmpint(view.state, ==, LEASE_FENCED);
    g_assert_cmpint(take(bench, "ha_agent_node2_lock").code, ==, UPDATE_HELD);

    Update *update = update_new();
    update_if_fenced(update, "node2", fence);
    update_off(update, "node2", "boot-2", fence, 0, OFF_RUNNING);
    g_assert_cmpint(bench_update(bench, update).code, ==, UPDATE_DONE);
    for (int i = 0; i < 2; i++) { /* S36: not while the fence run lives */
        update = update_new();
        update_lease_give(update, "node2");
        g_assert_cmpint(bench_update(bench, update).code, ==, i == 0 ? UPDATE_HELD : UPDATE_DONE);
        update = update_new();
        update_off(update, "node2", "boot-2", fence, 0, OFF_FAILED);
        g_assert_cmpint(bench_update(bench, update).code, ==, i == 0 ? UPDATE_DONE : UPDATE_OVER);
    }
}

static UpdateCode
off_by(Bench *bench, int64_t deadline_s, OffState state)
{
    Update *update = update_new();

    update_off(update, "node2", "boot-2", (Generation){ 1, 1 }, deadline_s, state);
    return bench_update(bench, update).code;
}

/* The end of an earlier run of the same manager comes late, while a device works for the next. */
static void
test_late_end(void)
{
    g_autoptr(Bench) bench = bench_new(true);

    g_assert_cmpint(off_by(bench, 10, OFF_RUNNING), ==, UPDATE_DONE);
    g_assert_cmpint(off_by(bench, 10, OFF_FAILED), ==, UPDATE_DONE);
    g_assert_cmpint(off_by(bench, 40, OFF_RUNNING), ==, UPDATE_DONE);
    g_assert_cmpint(off_by(bench, 10, OFF_FAILED), ==, UPDATE_OVER);
    g_assert_cmpint(off_by(bench, 10, OFF_DONE), ==, UPDATE_OVER);
    g_assert_cmpint(off_by(bench, 40, OFF_DONE), ==, UPDATE_DONE);
}

static UpdateCode
off(Bench *bench, const char *node, const char *boot, Generation manager, OffState state)
{
    Update *update = update_new();

    update_off(update, node, boot, manager, 0, state);
    return bench_update(bench, update).code;
}

/* S35, S36: one run at a time, and nobody ends another's. */
static void
test_fence_runs(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Generation one = { 1, 1 }, two = { 1, 2 };

    g_assert_cmpint(off(bench, "node2", "boot-2", one, OFF_DONE), ==, UPDATE_OVER);
    g_assert_cmpint(off(bench, "node2", "boot-2", one, OFF_RUNNING), ==, UPDATE_DONE);
    g_assert_cmpint(off(bench, "node2", "boot-2", one, OFF_RUNNING), ==, UPDATE_OVER);
    g_assert_cmpint(off(bench, "node2", "boot-2", two, OFF_RUNNING), ==, UPDATE_OVER);
    g_assert_cmpint(off(bench, "node2", "boot-2", two, OFF_DONE), ==, UPDATE_OVER);
    g_assert_cmpint(off(bench, "node2", "boot-3", one, OFF_DONE), ==, UPDATE_OVER);
    g_assert_cmpint(off(bench, "node2", "boot-2", one, OFF_FAILED), ==, UPDATE_DONE);
    g_assert_cmpint(off(bench, "node2", "boot-2", two, OFF_RUNNING), ==, UPDATE_DONE);
    g_assert_cmpint(off(bench, "node2", "boot-2", two, OFF_DONE), ==, UPDATE_DONE);
    g_assert_cmpint(off(bench, "node2", "boot-2", two, OFF_RUNNING), ==, UPDATE_OVER);
    g_assert_cmpint(off(bench, "node2", "boot-3", two, OFF_RUNNING), ==, UPDATE_DONE);
}

static bool
is_dead(Bench *bench)
{
    RunView view;

    g_assert_true(replica_run(bench->replica, 100, &view));
    return view.dead;
}

static void
run_on(Bench *bench, const char *start_id, Generation guard, UpdateCode expected)
{
    Update *update = update_new();

    update_run(update, 100, "node2", "boot-2", start_id, guard);
    g_assert_cmpint(bench_update(bench, update).code, ==, expected);
}

/* S35: what was switched off on record must not act, and nobody believes it. */
static void
test_refused_boot(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Generation manager = take(bench, "ha_manager_lock").generation;

    g_assert_cmpint(off(bench, "node1", "boot-1", manager, OFF_RUNNING), ==, UPDATE_DONE);
    g_assert_cmpint(off(bench, "node1", "boot-1", manager, OFF_DONE), ==, UPDATE_DONE);
    run_on(bench, "s1", manager, UPDATE_DENIED);
    g_assert_cmpint(take(bench, "ha_agent_node1_lock").code, ==, UPDATE_DENIED);
}

/* S34, each proof alone; and no live record is ever written over. */
static void
test_proofs(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Update *update;

    run_on(bench, "s1", (Generation){ 0 }, UPDATE_DONE);
    g_assert_false(is_dead(bench));
    run_on(bench, "s2", (Generation){ 0 }, UPDATE_EXISTS);

    update = update_new();
    update_dead(update, 100, "the host was scrapped");
    g_assert_cmpint(bench_update(bench, update).code, ==, UPDATE_DONE);
    g_assert_true(is_dead(bench));
    run_on(bench, "s2", (Generation){ 0 }, UPDATE_DONE); /* the word was about s1 */
    g_assert_false(is_dead(bench));

    Generation fence = take(bench, "ha_agent_node2_lock").generation;
    g_assert_false(is_dead(bench)); /* unguarded: a newer generation proves nothing */
    update = update_new();
    update_guard(update, 100, (Generation){ fence.epoch, fence.sequence - 1 });
    g_assert_cmpint(bench_update(bench, update).code, ==, UPDATE_DONE);
    g_assert_true(is_dead(bench));
    update = update_new();
    update_guard(update, 100, fence);
    bench_update(bench, update);
    g_assert_false(is_dead(bench));

    update = update_new();
    update_off(update, "node2", "boot-2", fence, 0, OFF_RUNNING);
    bench_update(bench, update);
    g_assert_false(is_dead(bench)); /* begun is not done */
    g_assert_cmpint(off(bench, "node2", "boot-2", fence, OFF_DONE), ==, UPDATE_DONE);
    g_assert_true(is_dead(bench));
    g_assert_cmpint(off(bench, "node2", "boot-3", fence, OFF_RUNNING), ==, UPDATE_DONE);
    g_assert_cmpint(off(bench, "node2", "boot-3", fence, OFF_DONE), ==, UPDATE_DONE);
    g_assert_false(is_dead(bench)); /* of another boot */
}

static UpdateCode
resume(Bench *bench, const char *start_id, uint64_t lineage, Generation guard)
{
    Update *update = update_new();

    update_if_resumable(update, 100, start_id, lineage);
    update_guard(update, 100, guard);
    return bench_update(bench, update).code;
}

static UpdateCode
write_if_dead(Bench *bench)
{
    Update *update = update_new();
    g_autoptr(GBytes) text = g_bytes_new_static("x", 1);

    update_if_dead(update, 100);
    update_write(update, "relied", text);
    return bench_update(bench, update).code;
}

/* S56, S57: of a RESUME and an update that relies on the proof of death, only the first counts. */
static void
test_resume_or_void(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    Generation newer = take(bench, "ha_agent_node2_lock").generation;
    Generation older = { newer.epoch, newer.sequence - 1 };
    uint64_t lineage = replica_lineage(bench->replica);
    RunView view;

    run_on(bench, "s1", older, UPDATE_DONE);
    g_assert_cmpint(resume(bench, "s0", lineage, newer), ==, UPDATE_CONFLICT);
    g_assert_cmpint(resume(bench, "s1", lineage + 1, newer), ==, UPDATE_CONFLICT);
    g_assert_cmpint(resume(bench, "s1", lineage, newer), ==, UPDATE_DONE);
    g_assert_cmpint(write_if_dead(bench), ==, UPDATE_CONFLICT);

    run_on(bench, "s1", older, UPDATE_DONE);
    g_assert_cmpint(write_if_dead(bench), ==, UPDATE_DONE);
    g_assert_false(replica_run(bench->replica, 100, &view));
    g_assert_cmpint(resume(bench, "s1", lineage, newer), ==, UPDATE_CONFLICT);
    g_assert_cmpint(write_if_dead(bench), ==, UPDATE_DONE);
}

static void
test_not_resumable(void)
{
    g_autoptr(Bench) bench = bench_new(true);
    uint64_t lineage = replica_lineage(bench->replica);
    Generation guard = { 1, 1 };
    Update *update = update_new();

    run_on(bench, "s1", guard, UPDATE_DONE);
    update_mig(update, 100, "m1", "s1", "node3", "boot-3", "moving");
    g_assert_cmpint(bench_update(bench, update).code, ==, UPDATE_DONE);
    g_assert_cmpint(resume(bench, "s1", lineage, guard), ==, UPDATE_CONFLICT);
    update = update_new();
    update_mig_clear(update, 100);
    g_assert_cmpint(bench_update(bench, update).code, ==, UPDATE_DONE);
    g_assert_cmpint(resume(bench, "s1", lineage, guard), ==, UPDATE_DONE);
    update = update_new();
    update_dead(update, 100, "node2 is off");
    g_assert_cmpint(bench_update(bench, update).code, ==, UPDATE_DONE);
    g_assert_cmpint(resume(bench, "s1", lineage, guard), ==, UPDATE_CONFLICT);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/core/records/generations", test_generations_rise);
    g_test_add_func("/cfs/core/records/renew", test_renew);
    g_test_add_func("/cfs/core/records/fenced", test_fenced);
    g_test_add_func("/cfs/core/records/fence-runs", test_fence_runs);
    g_test_add_func("/cfs/core/records/late-end", test_late_end);
    g_test_add_func("/cfs/core/records/refused-boot", test_refused_boot);
    g_test_add_func("/cfs/core/records/proofs", test_proofs);
    g_test_add_func("/cfs/core/records/times", test_times);
    g_test_add_func("/cfs/core/records/resume-or-void", test_resume_or_void);
    g_test_add_func("/cfs/core/records/not-resumable", test_not_resumable);
    return g_test_run();
}
