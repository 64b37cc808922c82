#include "cluster.h"
#include "ha/core/crm/crm_memory.h"

static int64_t clock_ms;

static HaTime
now_of(HaEnv *env)
{
    return (HaTime){ clock_ms, clock_ms };
}

typedef struct {
    HaWorld *world;
    HaTiming timing;
    HaEnv env;
    Crm crm;
} Fixture;

/* vm:100 was given to node1, which has a new boot and no lease. */
static void
set_up(Fixture *f)
{
    HaLeaseView *lease;

    *f = (Fixture){ .world = cluster_new(3, 1) };
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node2", .timing = &f->timing, .now = now_of };
    lease = g_hash_table_lookup(f->world->leases, "ha_agent_node1_lock");
    lease->state = HA_LEASE_FREE;
    g_clear_pointer(&cluster_config(f->world, "vm:100")->run, ha_run_free);
    clock_ms = 1000;
}

static void
tear_down(Fixture *f)
{
    ha_world_free(f->world);
    g_clear_pointer(&f->crm.silent, g_hash_table_unref);
}

static bool
refuses_at(Fixture *f, int64_t ms)
{
    HaRound round;

    clock_ms = ms;
    round_begin(&round, &f->crm, &f->env, f->world, f->world->status);
    round_listen(&round);
    bool refuses = round_refusal(&round, "node1") != NULL;
    g_assert_null(round_refusal(&round, "node3"));
    round_end(&round);
    return refuses;
}

static void
test_patience(void)
{
    Fixture f;

    set_up(&f);
    g_assert_false(refuses_at(&f, 1000));
    g_assert_false(refuses_at(&f, 10999));
    g_assert_true(refuses_at(&f, 11000));
    g_hash_table_remove_all(f.world->status->services); /* nothing is there any more */
    g_assert_true(refuses_at(&f, 600999));
    g_assert_false(refuses_at(&f, 601000)); /* another chance */
    tear_down(&f);
}

static void
test_signs_of_life(void)
{
    Fixture f;

    set_up(&f);
    g_assert_false(refuses_at(&f, 1000));
    g_assert_true(refuses_at(&f, 11000));
    HaLrmStatus *lrm = g_hash_table_lookup(f.world->lrm, "node1");
    lrm->timestamp_s = 12; /* started again */
    g_assert_false(refuses_at(&f, 12000));
    HaLeaseView *lease = g_hash_table_lookup(f.world->leases, "ha_agent_node1_lock");
    lease->state = HA_LEASE_HELD;
    g_assert_false(refuses_at(&f, 30000));
    g_free(lease->boot);
    lease->boot = g_strdup("before"); /* that one holds nothing any more */
    g_assert_false(refuses_at(&f, 31000));
    g_assert_true(refuses_at(&f, 41000));
    tear_down(&f);
}

/* Its guests were ended with its lease, and it left before it could say so: their records stay. */
static void
test_left_with_its_lease(void)
{
    Fixture f;

    set_up(&f);
    HaLeaseView *lease = g_hash_table_lookup(f.world->leases, "ha_agent_node1_lock");
    HaConfig *config = cluster_config(f.world, "vm:100");
    config->run = g_new0(HaRun, 1);
    config->run->node = g_strdup("node1");
    config->run->boot = g_strdup("boot");
    config->run->guard = lease->generation;
    lease->state = HA_LEASE_HELD;
    g_assert_false(refuses_at(&f, 1000));
    g_assert_false(refuses_at(&f, 20000));
    lease->state = HA_LEASE_LAPSED;
    g_assert_false(refuses_at(&f, 21000));
    g_assert_true(refuses_at(&f, 31000));
    /* What it let go runs on, and needs nobody. */
    config->run->guard = (HaGeneration){ 0, 0 };
    g_assert_false(refuses_at(&f, 700000));
    g_assert_false(refuses_at(&f, 800000));
    tear_down(&f);
}

/* Recovered from node1 once, vm:100 waits again, and the record of that old boot still stands. */
static void
test_does_not_clear_a_record(void)
{
    Fixture f;

    set_up(&f);
    HaConfig *config = cluster_config(f.world, "vm:100");
    config->run = g_new0(HaRun, 1);
    config->run->node = g_strdup("node1");
    config->run->boot = g_strdup("before");
    HaService *service = cluster_service(f.world, "vm:100");
    service->state = HA_STATE_RECOVERY;
    g_free(service->node);
    service->node = g_strdup("node3");
    g_assert_false(refuses_at(&f, 1000));
    g_assert_false(refuses_at(&f, 10999));
    g_assert_true(refuses_at(&f, 11000));
    tear_down(&f);
}

static HaState
state_at(Fixture *f, int64_t ms)
{
    HaRound round;

    clock_ms = ms;
    round_begin(&round, &f->crm, &f->env, f->world, f->world->status);
    round_read_local_managers(&round);
    round_build_usage(&round);
    round_listen(&round);
    HaService *service = ha_status_service(round.status, "vm:100");
    service_step(&round, service);
    HaState state = service->state;
    round_end(&round);
    return state;
}

/* Its local manager froze vm:100 and left in order; then the node booted without one. */
static void
test_left_frozen(void)
{
    Fixture f;

    set_up(&f);
    f.crm.unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    HaConfig *config = cluster_config(f.world, "vm:100");
    config->run = g_new0(HaRun, 1);
    config->run->node = g_strdup("node1");
    config->run->boot = g_strdup("boot");
    cluster_service(f.world, "vm:100")->state = HA_STATE_FREEZE;
    ((HaLrmStatus *)g_hash_table_lookup(f.world->lrm, "node1"))->mode = HA_MODE_RESTART;
    g_assert_cmpint(state_at(&f, 1000), ==, HA_STATE_FREEZE);
    g_assert_cmpint(state_at(&f, 900000), ==, HA_STATE_FREEZE); /* it runs on */

    g_free(cluster_node(f.world, "node1")->boot);
    cluster_node(f.world, "node1")->boot = g_strdup("next");
    g_assert_cmpint(state_at(&f, 901000), ==, HA_STATE_FREEZE);
    g_assert_cmpint(state_at(&f, 920999), ==, HA_STATE_FREEZE);
    g_assert_cmpint(state_at(&f, 921000), ==, HA_STATE_RECOVERY);

    /* Stopped with the host, it has no record: the last lease tells of which boot that was. */
    g_clear_pointer(&config->run, ha_run_free);
    g_assert_cmpint(state_at(&f, 922000), ==, HA_STATE_RECOVERY);
    HaLeaseView *lease = g_hash_table_lookup(f.world->leases, "ha_agent_node1_lock");
    g_free(lease->boot);
    lease->boot = g_strdup("next");
    g_assert_cmpint(state_at(&f, 923000), ==, HA_STATE_FREEZE);
    g_hash_table_unref(f.crm.unplaced);
    tear_down(&f);
}

/* Whatever it was about to do with a service that is down, nobody does it. */
static void
test_was_at_it(void)
{
    static const HaState states[] = { HA_STATE_MIGRATE, HA_STATE_RELOCATE, HA_STATE_REQUEST_STOP };

    for (size_t i = 0; i < G_N_ELEMENTS(states); i++) {
        Fixture f;
        set_up(&f);
        f.crm.unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        cluster_service(f.world, "vm:100")->state = states[i];
        g_assert_cmpint(state_at(&f, 1000), ==, states[i]);
        g_assert_cmpint(state_at(&f, 11000), ==, HA_STATE_RECOVERY);
        g_hash_table_unref(f.crm.unplaced);
        tear_down(&f);
    }
}

/* A decision is replayed with what the master knew. */
static void
test_memory(void)
{
    Fixture f;
    Crm again = { 0 };

    set_up(&f);
    refuses_at(&f, 1000);
    refuses_at(&f, 11000);
    GString *text = g_string_new("{\"a\":1");
    crm_silent_put(&f.crm, text);
    g_string_append_c(text, '}');
    g_autoptr(JsonObject) object = q_json_parse_object(text->str, -1, NULL);
    g_assert_nonnull(object);
    crm_silent_restore(&again, q_json_object(object, "silent"));
    g_clear_pointer(&f.crm.silent, g_hash_table_unref);
    f.crm.silent = again.silent;
    g_assert_true(refuses_at(&f, 11500));
    g_string_free(text, TRUE);
    tear_down(&f);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/silent/patience", test_patience);
    g_test_add_func("/ha/core/silent/signs-of-life", test_signs_of_life);
    g_test_add_func("/ha/core/silent/left-with-its-lease", test_left_with_its_lease);
    g_test_add_func("/ha/core/silent/does-not-clear-a-record", test_does_not_clear_a_record);
    g_test_add_func("/ha/core/silent/left-frozen", test_left_frozen);
    g_test_add_func("/ha/core/silent/was-at-it", test_was_at_it);
    g_test_add_func("/ha/core/silent/memory", test_memory);
    return g_test_run();
}
