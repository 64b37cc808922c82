#include "bench.h"
#include "cfs/core/invariants.h"

/* Each case breaks a working replica in one way, as a bug in a step would. */
typedef enum {
    PROMISED_FALLS,
    INSTALLED_FALLS,
    INSTALLED_UNPROMISED,
    PLAN_OUTDATED,
    PLAN_REPLACED,
    EPOCH_NOT_ON_DISK,
    COMMITTED_AHEAD,
    DURABLE_AHEAD,
    ACCEPTED_FALLS,
    COMMITTED_FALLS,
    EARLY_RESPONSE,
    PENDING_MISPLACED,
    PENDING_LOST,
    RECORDS_DIFFER,
    ITEM_CONFIRMED,
    ITEM_LOST,
    FLIGHT_GAP,
    LOG_GAP,
    LOG_BEHIND,
    LOG_MISCOUNTED,
} Damage;

static const struct {
    bool is_cheap;
    const char *message;
} expected[] = {
    [PROMISED_FALLS] = { true, "the promised epoch has fallen" },
    [INSTALLED_FALLS] = { true, "the installed epoch has fallen" },
    [INSTALLED_UNPROMISED] = { true, "an epoch is installed that was not promised" },
    [PLAN_OUTDATED] = { true, "the plan is older than the promised epoch" },
    [PLAN_REPLACED] = { true, "the installed epoch is not that of the plan" },
    [EPOCH_NOT_ON_DISK] = { true, "there is quorum without an open epoch on disk" },
    [COMMITTED_AHEAD] = { true, "more is committed than accepted" },
    [DURABLE_AHEAD] = { true, "more is durable than accepted" },
    [ACCEPTED_FALLS] = { true, "the accepted sequence has fallen within an epoch" },
    [COMMITTED_FALLS] = { true, "the committed sequence has fallen within an epoch" },
    [EARLY_RESPONSE] = { true, "more is acknowledged than durable" },
    [PENDING_MISPLACED] = { false, "a pending update does not follow its predecessor" },
    [PENDING_LOST] = { false, "the pending updates do not lead to the accepted state" },
    [RECORDS_DIFFER] = { false,
                         "nothing is pending, but the committed state is not the accepted one" },
    [ITEM_CONFIRMED] = { false, "the unconfirmed messages are out of order" },
    [ITEM_LOST] = { false, "the unconfirmed messages do not end at the last one delivered" },
    [FLIGHT_GAP] = { false, "the updates in flight are not numbered consecutively" },
    [LOG_GAP] = { false, "the log has a gap" },
    [LOG_BEHIND] = { false, "the log does not end at the accepted state" },
    [LOG_MISCOUNTED] = { false, "the size of the log is miscounted" },
};

static void
push_pending(Replica *r)
{
    Pending *pending = g_new0(Pending, 1);

    pending->delta = delta_new(r->accepted);
    g_queue_push_tail(&r->pending, pending);
}

static void
push_item(Plan *plan)
{
    Item *item = g_new0(Item, 1);

    item->position = plan->confirmed;
    item->parts = g_array_new(FALSE, FALSE, sizeof(ItemPart));
    g_queue_push_tail(&plan->items, item);
}

static void
apply_damage(Replica *r, Damage damage, GArray *effects)
{
    ReplicaEffect response = { .kind = EFFECT_ANSWER,
                               .answer.result.sequence = r->durable.sequence + 1 };

    /* clang-format off */
    switch (damage) {
    case PROMISED_FALLS:       r->promised.number--; break;
    case INSTALLED_FALLS:      r->installed.number--; break;
    case INSTALLED_UNPROMISED: r->installed.number++; break;
    case PLAN_OUTDATED:        r->promised.number++; break;
    case PLAN_REPLACED:        r->plan->epoch.plan++; break;
    case EPOCH_NOT_ON_DISK:    r->durable.installed.number--; break;
    case COMMITTED_AHEAD:      r->visible->sequence++; break;
    case DURABLE_AHEAD:        r->durable.sequence++; break;
    case ACCEPTED_FALLS:       r->visible->sequence = r->durable.sequence = --r->accepted->sequence; break;
    case COMMITTED_FALLS:      r->visible->sequence--; break;
    case EARLY_RESPONSE:       g_array_append_val(effects, response); break;
    case PENDING_MISPLACED:    push_pending(r); break;
    case PENDING_LOST:         r->accepted->sequence++; break;
    case RECORDS_DIFFER:       records_set(r->visible->records, "config", NULL); break;
    case ITEM_CONFIRMED:       push_item(r->plan); break;
    case ITEM_LOST:            r->plan->item = ++r->plan->position; break;
    case FLIGHT_GAP:           g_queue_push_tail(&r->flight, g_new0(Request, 1)); break;
    case LOG_GAP:              ((LogItem *)r->log.tail->data)->sequence++; break;
    case LOG_BEHIND:           ((LogItem *)r->log.tail->data)->history.a++; break;
    case LOG_MISCOUNTED:       r->log_bytes++; break;
    }
    /* clang-format on */
}

static Bench *
working_bench(void)
{
    Bench *bench = bench_new(true);

    g_assert_cmpint(bench_write(bench, "f", "content"), ==, UPDATE_DONE);
    return bench;
}

static void
test_detected(void)
{
    for (Damage damage = 0; damage < G_N_ELEMENTS(expected); damage++) {
        g_autoptr(Bench) bench = working_bench();
        g_autoptr(GArray) effects = replica_effects_new();
        Replica *r = bench->replica;
        ReplicaBefore before = replica_before_step(r, effects);
        const char *message = expected[damage].message;

        g_test_message("%s", message);
        r->steps = 0; /* all queues are walked */
        g_assert_cmpstr(replica_broken_invariant(r, &before, effects), ==, NULL);
        apply_damage(r, damage, effects);
        g_assert_cmpstr(replica_broken_invariant(r, &before, effects), ==, message);
        r->check_all_invariants = false;
        g_assert_cmpstr(replica_broken_invariant(r, &before, effects), ==,
                        expected[damage].is_cheap ? message : NULL);
    }
}

static void
test_step_asserts(void)
{
    if (g_test_subprocess()) {
        g_autoptr(Bench) bench = working_bench();

        apply_damage(bench->replica, DURABLE_AHEAD, NULL);
        bench_step(bench, (ReplicaInput){ .kind = REPLICA_TICK });
        return;
    }
    g_test_trap_subprocess(NULL, 0, 0);
    g_test_trap_assert_failed();
    g_test_trap_assert_stderr("*more is durable than accepted*");
}

/* The digest in the row "tip" does not cover the epochs and the sequence beside it. */
static void
test_damaged_tip(void)
{
    static const struct {
        uint64_t promised, installed, sequence;
    } cases[] = {
        { 0, 100, 5 }, { 1, UINT64_MAX, 5 }, { 100, 0, 5 },
        { 1, 1, 0 },   { 1, 1, INT64_MAX },  { 1, 1, UINT64_MAX },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(Bench) bench = working_bench();
        const Replica *r = bench->replica;
        GByteArray *tip = g_byte_array_new();

        g_test_message("case %zu", i);
        q_put_u64(tip, r->database);
        epoch_put(tip, (Epoch){ cases[i].promised, 1 });
        epoch_put(tip, (Epoch){ cases[i].installed, 1 });
        q_put_u64(tip, cases[i].sequence);
        digest_put(tip, r->accepted->history);
        digest_put(tip, state_digest(r->accepted));
        g_hash_table_replace(bench->rows, g_strdup("tip"), g_byte_array_free_to_bytes(tip));
        bench_restart(bench);
        bench_write(bench, "g", "content");
        g_assert_nonnull(tree_lookup(replica_accepted_tree(bench->replica), "f"));
    }
}

/* The number of the next plan wraps to 0. */
static void
test_highest_epoch(void)
{
    static const uint32_t self = 1;
    g_autoptr(Bench) bench = working_bench();

    bench->replica->promised.number = UINT64_MAX;
    bench_step(bench, (ReplicaInput){ .kind = REPLICA_VIEW, .view = { &self, 1 } });
    g_assert_null(bench->replica->plan);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/invariants/detected", test_detected);
    g_test_add_func("/cfs/invariants/step-asserts", test_step_asserts);
    g_test_add_func("/cfs/invariants/damaged-tip", test_damaged_tip);
    g_test_add_func("/cfs/invariants/highest-epoch", test_highest_epoch);
    return g_test_run();
}
