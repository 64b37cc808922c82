#include "cluster.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/fencing/fence.h"

/* The table of moves: no move twice, each with a reason, and from every state a way to `stopped`.
 */
static void
test_table(void)
{
    size_t count;
    const HaServiceMove *moves = ha_service_moves(&count);

    for (size_t i = 0; i < count; i++) {
        g_assert_cmpint(moves[i].from, !=, moves[i].to);
        g_assert_true(moves[i].because != NULL && *moves[i].because != '\0');
        g_assert_true(ha_service_find_move(moves[i].from, moves[i].to) == &moves[i]);
    }
    g_assert_null(ha_service_find_move(HA_STATE_FENCE, HA_STATE_STARTED));
    g_assert_null(ha_service_find_move(HA_STATE_ERROR, HA_STATE_STARTED));
}

static void
test_ways_out(void)
{
    size_t count;
    const HaServiceMove *moves = ha_service_moves(&count);
    bool reaches[HA_STATES] = { [HA_STATE_STOPPED] = true };

    for (bool grown = true; grown;) {
        grown = false;
        for (size_t i = 0; i < count; i++) {
            if (reaches[moves[i].to] && !reaches[moves[i].from])
                grown = reaches[moves[i].from] = true;
        }
    }
    for (int state = HA_STATE_STOPPED; state < HA_STATES; state++) {
        g_test_message("%s", ha_state_name(state));
        g_assert_true(reaches[state]);
    }
}

static HaTime
now_of(HaEnv *env)
{
    return (HaTime){ 1000, 1000 };
}

static void
emit_nothing(HaEnv *env, const HaEvent *event)
{
}

/* Given to a node that turns out to take no lease, or ended there with it: it is started elsewhere,
 * unless what it needs is there alone, or it may start there after all, or runs on unguarded. */
static void
test_stranded(void)
{
    enum { NOTHING, RAN, LEASE, RUNS, DISKS, CASES };

    for (int i = 0; i < CASES; i++) {
        g_autoptr(HaWorld) world = cluster_new(3, 1);
        HaConfig *config = cluster_config(world, "vm:100");
        HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node1_lock");
        HaTiming timing;
        HaRound round;

        g_test_message("%d", i);
        ha_timing("fast", NULL, &timing, NULL);
        HaEnv env = { .node = "node2", .timing = &timing, .now = now_of, .emit = emit_nothing };
        Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
        cluster_node(world, "node1")->refusal = g_strdup("no watchdog device");
        cluster_service(world, "vm:100")->running = i == RAN; /* before a loss of power */
        if (i != LEASE)
            lease->state = HA_LEASE_FREE;
        if (i == RUNS)
            config->run->guard = (HaGeneration){ 0, 0 };
        else
            g_clear_pointer(&config->run, ha_run_free);
        if (i == DISKS)
            config->copies = ha_copies_new();
        round_begin(&round, &crm, &env, world, world->status);
        round_build_usage(&round);
        HaService *service = ha_status_service(round.status, "vm:100");
        service_step(&round, service);
        g_assert_cmpint(service->state, ==, i <= RAN ? HA_STATE_RECOVERY : HA_STATE_STARTED);
        service_step(&round, service);
        g_assert_cmpint(service->state, ==, HA_STATE_STARTED);
        g_assert_cmpstr(service->node, ==, i <= RAN ? "node2" : "node1");
        round_end(&round);
        g_hash_table_unref(crm.unplaced);
    }
}

static HaOutcome
fence_lapsed(HaEnv *env, const char *name, HaLease *lease)
{
    g_assert_cmpstr(name, ==, "ha_agent_node1_lock");
    return HA_DONE;
}

/* Ended there with its lease, and the record of its run stays: its node is a member and looks well,
 * but nothing is believed before that lease is taken (S34). */
static void
test_ended_with_the_lease(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 1);
    HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node1_lock");
    HaTiming timing;
    HaRound round;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node2",
                  .timing = &timing,
                  .now = now_of,
                  .lease_hold = fence_lapsed,
                  .emit = emit_nothing };
    Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
    cluster_node(world, "node1")->refusal = g_strdup("no watchdog device");
    lease->state = HA_LEASE_LAPSED;
    round_begin(&round, &crm, &env, world, world->status);
    round_build_usage(&round);
    HaService *service = ha_status_service(round.status, "vm:100");
    service_step(&round, service);
    g_assert_cmpint(service->state, ==, HA_STATE_RECOVERY);
    service_step(&round, service);
    g_assert_cmpint(service->state, ==, HA_STATE_RECOVERY);
    g_assert_true(g_hash_table_contains(round.lost, "node1")); /* it was asked for */

    lease->state = HA_LEASE_FENCED;
    lease->generation.sequence++;
    service_step(&round, service);
    g_assert_cmpint(service->state, ==, HA_STATE_STARTED);
    g_assert_cmpstr(service->node, ==, "node2");
    round_end(&round);
    g_hash_table_unref(crm.unplaced);
}

/* Asked for node3 while it was on its way to node2: it goes on from there. */
static void
test_asked_on_the_way(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 1);
    HaTiming timing;
    HaRound round;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now_of, .emit = emit_nothing };
    Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
    round_begin(&round, &crm, &env, world, world->status);
    round_build_usage(&round);
    HaService *service = ha_status_service(round.status, "vm:100");

    service_set(&round, service, HA_STATE_MIGRATE, "node1", "node2", -1);
    round_queue_motion(&round, "migrate", "vm:100", "node3");
    service_set(&round, service, HA_STATE_STARTED, "node2", NULL, -1);
    g_assert_cmpstr(service->command_node, ==, "node3");
    service_set(&round, service, HA_STATE_MIGRATE, "node2", "node3", -1);
    g_assert_null(service->command); /* obeyed */
    round_end(&round);
    g_hash_table_unref(crm.unplaced);
}

/* With a replica on the target, the second of two migrations waits briefly for the start between
 * them. */
static void
test_start_between_migrations(void)
{
    enum { NO_RESULT, HANGS, RESTARTS, RUNS, FAILED, SHARED, CASES };

    for (int i = 0; i < CASES; i++) {
        g_autoptr(HaWorld) world = cluster_new(3, 1);
        HaConfig *config = cluster_config(world, "vm:100");
        HaService *service = cluster_service(world, "vm:100");
        HaTiming timing;
        HaRound round;

        g_test_message("%d", i);
        ha_timing("fast", NULL, &timing, NULL);
        HaEnv env = { .node = "node1", .timing = &timing, .now = now_of, .emit = emit_nothing };
        Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
        if (i != SHARED) {
            config->copies = ha_copies_new();
            ha_copies_add(config->copies, "node2", 0, HA_LOSS_UNLIMITED);
        }
        if (i != RUNS)
            g_clear_pointer(&config->run, ha_run_free);
        service->running = false;
        service->awaited = true;
        service->command = g_strdup("migrate");
        service->command_node = g_strdup("node2");
        if (i == RUNS || i == FAILED)
            ha_lrm_status_set(g_hash_table_lookup(world->lrm, "node1"), "1.1-100", "vm:100",
                              HA_STATE_STARTED, i == RUNS ? HA_RC_OK : HA_RC_ERROR, NULL);
        else
            service->uid[0] = '9';
        if (i == RESTARTS)
            ((HaLrmStatus *)g_hash_table_lookup(world->lrm, "node1"))->mode = HA_MODE_RESTART;
        round_begin(&round, &crm, &env, world, world->status);
        round_read_local_managers(&round);
        round_build_usage(&round);
        service = ha_status_service(round.status, "vm:100");
        service_step(&round, service);
        if (i == NO_RESULT || i == HANGS) {
            round.now_ms += i == HANGS ? 20000 : 19999;
            service_step(&round, service);
        }
        g_assert_cmpint(service->state, ==, i == NO_RESULT ? HA_STATE_STARTED : HA_STATE_MIGRATE);
        g_assert_cmpstr(i == NO_RESULT ? service->command_node : service->target, ==, "node2");
        g_assert_cmpint(service->was_running, ==, i == RUNS);
        round_end(&round);
        g_clear_pointer(&crm.start_waits, g_hash_table_unref);
        g_hash_table_unref(crm.unplaced);
    }
}

/* vm:100 is on node1, with local disks and a replica on node2. It has crashed, and is down. */
typedef struct {
    HaWorld *world;
    HaConfig *config;
    HaLrmStatus *lrm;
    HaRun *run; /* from before the crash */
    HaTiming timing;
    HaEnv env;
    Crm crm;
    HaRound round;
    HaService *service;
} Fixture;

static void
set_up(Fixture *f, gconstpointer data)
{
    *f = (Fixture){ .world = cluster_new(3, 1) };
    f->config = cluster_config(f->world, "vm:100");
    f->config->copies = ha_copies_new();
    ha_copies_add(f->config->copies, "node2", 0, HA_LOSS_UNLIMITED);
    f->run = g_steal_pointer(&f->config->run);
    f->lrm = g_hash_table_lookup(f->world->lrm, "node1");
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node1", .timing = &f->timing, .now = now_of, .emit = emit_nothing };
    f->crm.unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    round_begin(&f->round, &f->crm, &f->env, f->world, f->world->status);
    round_build_usage(&f->round);
    f->service = ha_status_service(f->round.status, "vm:100");
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    round_end(&f->round);
    g_clear_pointer(&f->crm.start_waits, g_hash_table_unref);
    g_hash_table_unref(f->crm.unplaced);
    g_clear_pointer(&f->run, ha_run_free);
    ha_world_free(f->world);
}

static void
request(Fixture *f, const char *line)
{
    g_ptr_array_add(f->world->commands, g_strdup(line));
    round_take_commands(&f->round);
    g_ptr_array_set_size(f->world->commands, 0);
}

static void
report_result(Fixture *f, int rc)
{
    ha_lrm_status_set(f->lrm, f->service->uid, "vm:100", f->service->state, rc, NULL);
}

/* A new round, which steps until the state no longer changes. Returns: that state */
static HaState
step_after(Fixture *f, int seconds)
{
    g_autoptr(HaStatus) status = ha_status_copy(f->round.status);
    int64_t now_ms = f->round.now_ms + seconds * 1000L;
    HaState before;

    round_end(&f->round);
    round_begin(&f->round, &f->crm, &f->env, f->world, status);
    f->round.now_ms = now_ms;
    round_read_local_managers(&f->round);
    round_build_usage(&f->round);
    f->service = ha_status_service(f->round.status, "vm:100");
    do {
        before = f->service->state;
        service_step(&f->round, f->service);
    } while (f->service->state != before);
    return before;
}

static void
begin_maintenance(Fixture *f)
{
    f->lrm->mode = HA_MODE_MAINTENANCE;
    g_hash_table_add(f->world->status->requests, g_strdup("node1"));
    g_hash_table_replace(f->round.status->nodes, g_strdup("node1"),
                         GINT_TO_POINTER(HA_NODE_MAINTENANCE));
}

static void
report_hanging_start(Fixture *f)
{
    ha_lrm_waits_add(&f->lrm->waits, "vm:100", &(HaLrmWait){ .kind = HA_LRM_WAIT_TASK });
}

static void
test_full_copy_awaits_start(void)
{
    enum { CRASHED, ARRIVED, STOPPED, CASES };

    for (int i = 0; i < CASES; i++) {
        Fixture f;

        g_test_message("%d", i);
        set_up(&f, NULL);
        if (i == CRASHED) {
            report_result(&f, HA_RC_OK);
        } else {
            service_set(&f.round, f.service, HA_STATE_RELOCATE, NULL, "node1", -1);
            service_set(&f.round, f.service,
                        i == ARRIVED ? HA_STATE_STARTED : HA_STATE_REQUEST_STOP, NULL, NULL, -1);
        }
        if (i == STOPPED)
            service_set(&f.round, f.service, HA_STATE_STOPPED, NULL, NULL, -1);
        request(&f, "migrate vm:100 node3");
        g_assert_cmpint(step_after(&f, 0), ==, HA_STATE_STARTED);
        g_assert_cmpint(step_after(&f, 3600), ==, HA_STATE_STARTED);
        f.config->run = g_steal_pointer(&f.run);
        report_result(&f, HA_RC_OK);
        g_assert_cmpint(step_after(&f, 1), ==, HA_STATE_MIGRATE);
        g_assert_cmpstr(f.service->target, ==, "node3");
        g_assert_true(f.service->was_running);
        tear_down(&f, NULL);
    }
}

static void
test_wait_for_start_ends(void)
{
    enum { NOTHING, FAILS, MAINTENANCE, LRM_RESTARTS, DISABLED };
    static const struct {
        int event;
        const char *request;
        HaState state;
        const char *target;
    } cases[] = {
        { NOTHING, "relocate vm:100 node3", HA_STATE_RELOCATE, "node3" },
        { NOTHING, "migrate vm:100 node2", HA_STATE_MIGRATE, "node2" },
        { NOTHING, "migrate vm:100 node1", HA_STATE_STARTED, NULL },
        { NOTHING, "stop vm:100 0", HA_STATE_REQUEST_STOP, NULL },
        { FAILS, NULL, HA_STATE_MIGRATE, "node3" },
        { MAINTENANCE, NULL, HA_STATE_MIGRATE, "node2" },
        { LRM_RESTARTS, NULL, HA_STATE_STARTED, NULL },
        { DISABLED, NULL, HA_STATE_REQUEST_STOP, NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        g_test_message("case %zu", i);
        set_up(&f, NULL);
        report_result(&f, HA_RC_OK);
        request(&f, "migrate vm:100 node3");
        g_assert_cmpint(step_after(&f, 0), ==, HA_STATE_STARTED);
        if (cases[i].request != NULL)
            request(&f, cases[i].request);
        if (cases[i].event == FAILS)
            report_result(&f, HA_RC_ERROR);
        if (cases[i].event == MAINTENANCE)
            begin_maintenance(&f);
        if (cases[i].event == LRM_RESTARTS)
            f.lrm->mode = HA_MODE_RESTART;
        if (cases[i].event == DISABLED)
            f.config->state = HA_REQUEST_DISABLED;
        g_assert_cmpint(step_after(&f, 1), ==, cases[i].state);
        g_assert_cmpstr(f.service->target, ==, cases[i].target);
        g_assert_null(f.service->command);
        g_assert_false(cases[i].event == FAILS && f.service->was_running);
        tear_down(&f, NULL);
    }
}

static void
test_rule_added_during_wait(Fixture *f, gconstpointer data)
{
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    g_autoptr(GPtrArray) rules =
        ha_rules_parse("node-affinity: pin\n\tresources vm:100\n\tnodes node1\n\tstrict 1\n", NULL);

    report_result(f, HA_RC_OK);
    request(f, "migrate vm:100 node3");
    g_assert_cmpint(step_after(f, 0), ==, HA_STATE_STARTED);
    g_ptr_array_add(nodes, (char *)"node1");
    g_ptr_array_add(nodes, (char *)"node2");
    g_ptr_array_add(nodes, (char *)"node3");
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);
    f->crm.affinity = affinity;
    f->config->run = g_steal_pointer(&f->run);
    g_assert_cmpint(step_after(f, 1), ==, HA_STATE_STARTED);
    g_assert_null(f->service->command);
}

static void
test_no_full_copy_after_recovery(void)
{
    static const struct {
        const char *request;
        bool is_kept;
    } cases[] = {
        { "relocate vm:100 node3", false },
        { "relocate vm:100 node2", true },
        { "migrate vm:100 node3", true },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        set_up(&f, NULL);
        service_set(&f.round, f.service, HA_STATE_RECOVERY, NULL, NULL, -1);
        request(&f, cases[i].request);
        service_set(&f.round, f.service, HA_STATE_STARTED, "node1", NULL, -1);
        g_assert_cmpint(f.service->command != NULL, ==, cases[i].is_kept);
        tear_down(&f, NULL);
    }
}

static void
test_evacuation_passes_hanging_start(Fixture *f, gconstpointer data)
{
    f->service->running = false;
    f->service->awaited = true;
    g_hash_table_remove_all(f->lrm->results);
    begin_maintenance(f);
    g_assert_cmpint(step_after(f, 0), ==, HA_STATE_STARTED);
    report_hanging_start(f);
    g_assert_cmpint(step_after(f, 20), ==, HA_STATE_MIGRATE);
    g_assert_cmpstr(f->service->target, ==, "node2");
}

static void
test_migration_back(void)
{
    for (int i = 0; i < 4; i++) {
        bool is_stopped = i & 1, fails = i & 2;
        Fixture f;

        g_test_message("%d", i);
        set_up(&f, NULL);
        g_clear_pointer(&f.config->copies, g_hash_table_unref);
        service_set(&f.round, f.service, HA_STATE_RELOCATE, "node1", "node2", -1);
        f.config->state = is_stopped ? HA_REQUEST_STOPPED : HA_REQUEST_STARTED;
        request(&f, "migrate vm:100 node1");
        if (!fails) {
            g_free(f.config->node);
            f.config->node = g_strdup("node2");
        }
        report_result(&f, fails ? HA_RC_ERROR : HA_RC_OK);
        if (step_after(&f, 1) == HA_STATE_REQUEST_STOP)
            report_result(&f, HA_RC_OK);
        step_after(&f, 1);
        g_assert_cmpstr(f.service->node, ==, fails ? "node1" : "node2");
        g_assert_cmpstr(f.service->target, ==, fails ? NULL : "node1");
        g_assert_null(f.service->command);
        tear_down(&f, NULL);
    }
}

/* It starts well wherever it is sent, and never answers: that ends where failed starts end. */
static void
test_never_ready(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 1);
    HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, "node1");
    HaTiming timing;
    HaRound round;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now_of, .emit = emit_nothing };
    Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
    cluster_config(world, "vm:100")->probe = ha_probe_parse("tcp,address=127.0.0.1,port=9", NULL);
    HaService *service = cluster_service(world, "vm:100");
    service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(service->failed_nodes, g_strdup("node2"));

    for (int ready = 0; ready < 2; ready++) {
        if (ready)
            ha_lrm_status_set_ready(lrm, "vm:100");
        ha_lrm_status_set(lrm, "1.1-100", "vm:100", HA_STATE_STARTED, HA_RC_OK, NULL);
        round_begin(&round, &crm, &env, world, world->status);
        round_read_local_managers(&round);
        round_build_usage(&round);
        service = ha_status_service(round.status, "vm:100");
        service_step(&round, service);
        g_assert_true((service->failed_nodes == NULL) == ready);
        round_end(&round);

        ha_lrm_status_set(lrm, "1.1-100", "vm:100", HA_STATE_STARTED, HA_RC_ERROR, NULL);
        round_begin(&round, &crm, &env, world, world->status);
        round_read_local_managers(&round);
        round_build_usage(&round);
        service = ha_status_service(round.status, "vm:100");
        if (ready)
            g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
        service_step(&round, service);
        g_assert_cmpint(service->state, ==, ready ? HA_STATE_MIGRATE : HA_STATE_ERROR);
        round_end(&round);
    }
    g_hash_table_unref(crm.unplaced);
}

static HaOutcome
switch_off(HaEnv *env, const HaPowerRun *run, GError **error)
{
    return HA_PENDING;
}

/* node2 has a tested fence device. Returns: whether it is powered off after @away_ms */
static bool
is_powered_off(HaRequest request, int extra_tolerance_ms, int64_t away_ms)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(NULL);
    g_autoptr(GHashTable) power =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, crm_power_free);
    g_autoptr(GHashTable) last_seen = g_hash_table_new(g_str_hash, g_str_equal);
    HaTiming timing;
    HaRound round;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now_of, .power = switch_off };
    Crm crm = { .power = power, .last_seen = last_seen };
    world->fence_text = g_strdup("device bmc fence_ipmilan ip=10.0.0.1\nconnect bmc node=node2\n");
    g_autoptr(HaFenceConfig) config = ha_fence_parse(world->fence_text);
    g_autofree char *digest = ha_fence_digest(config, "node2", 0);
    ha_fence_trust_set(trust, "node2", "bmc", digest, 0, NULL);
    world->fence_status_text = ha_fence_trust_text(trust);
    cluster_node(world, "node2")->online = false;
    cluster_config(world, "vm:101")->state = request;
    ((HaLeaseView *)ha_world_agent_lease(world, "node2"))->times.hold_ms =
        timing.local_end_ms + extra_tolerance_ms;
    round_begin(&round, &crm, &env, world, world->status);
    int64_t seen_ms = round.now_ms - away_ms;
    g_hash_table_insert(last_seen, (char *)"node2", &seen_ms);
    round_power_want(&round, "node2");
    bool begun = round.commit->changes->len == 1;
    round_end(&round);
    return begun;
}

/* What runs on a node beside HA goes down with its power: not for a service that is stopped. */
static void
test_power_wanted(void)
{
    g_assert_true(is_powered_off(HA_REQUEST_STARTED, 0, 0));
    g_assert_false(is_powered_off(HA_REQUEST_STOPPED, 0, 0));
}

static void
test_power_waits_for_raised_tolerance(void)
{
    g_assert_false(is_powered_off(HA_REQUEST_STARTED, 46000, 45999));
    g_assert_true(is_powered_off(HA_REQUEST_STARTED, 46000, 46000));
}

/* Its home was in maintenance, and has been taken out of the cluster since. */
static void
test_lost_home(void)
{
    for (int member = 0; member <= 1; member++) {
        g_autoptr(HaWorld) world = cluster_new(3, 1);
        HaTiming timing;
        HaRound round;

        ha_timing("fast", NULL, &timing, NULL);
        HaEnv env = { .node = "node1", .timing = &timing, .now = now_of, .emit = emit_nothing };
        Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };
        cluster_node(world, "node3")->online = false;
        cluster_service(world, "vm:100")->maintenance_node = g_strdup("node3");
        if (!member)
            g_hash_table_remove(world->nodes, "node3");
        round_begin(&round, &crm, &env, world, world->status);
        round_build_usage(&round);
        HaService *service = ha_status_service(round.status, "vm:100");
        service_step(&round, service);
        g_assert_cmpstr(service->maintenance_node, ==, member ? "node3" : NULL);
        round_end(&round);
        g_hash_table_unref(crm.unplaced);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/service/table", test_table);
    g_test_add_func("/ha/core/service/ways-out", test_ways_out);
    g_test_add_func("/ha/core/service/asked-on-the-way", test_asked_on_the_way);
    g_test_add_func("/ha/core/service/start-between-migrations", test_start_between_migrations);
    g_test_add_func("/ha/core/service/full-copy-awaits-start", test_full_copy_awaits_start);
    g_test_add_func("/ha/core/service/wait-for-start-ends", test_wait_for_start_ends);
    g_test_add("/ha/core/service/evacuation-passes-hanging-start", Fixture, NULL, set_up,
               test_evacuation_passes_hanging_start, tear_down);
    g_test_add("/ha/core/service/rule-added-during-wait", Fixture, NULL, set_up,
               test_rule_added_during_wait, tear_down);
    g_test_add_func("/ha/core/service/no-full-copy-after-recovery",
                    test_no_full_copy_after_recovery);
    g_test_add_func("/ha/core/service/migration-back", test_migration_back);
    g_test_add_func("/ha/core/service/stranded", test_stranded);
    g_test_add_func("/ha/core/service/ended-with-the-lease", test_ended_with_the_lease);
    g_test_add_func("/ha/core/service/never-ready", test_never_ready);
    g_test_add_func("/ha/core/service/power-wanted", test_power_wanted);
    g_test_add_func("/ha/core/service/power-waits", test_power_waits_for_raised_tolerance);
    g_test_add_func("/ha/core/service/lost-home", test_lost_home);
    return g_test_run();
}
