#include "cluster.h"
#include "ha/core/crm/crm_priv.h"

/* One round of the master at a time, each on the status that the one before left. */

typedef struct {
    HaTiming timing;
    HaEnv env;
    Crm *crm;
    HaWorld *world;
} Fixture;

static int64_t clock_ms;

static HaTime
now(HaEnv *env)
{
    return (HaTime){ clock_ms, clock_ms };
}

static void
emit(HaEnv *env, const HaEvent *event)
{
}

/* Of a node that is away: it has not lapsed yet. */
static HaOutcome
hold(HaEnv *env, const char *name, HaLease *lease)
{
    return HA_PENDING;
}

static void
set_up(Fixture *f, const char *mode)
{
    clock_ms = 1000;
    *f = (Fixture){ .world = cluster_new(3, 3) };
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){
        .node = "node1", .timing = &f->timing, .now = now, .lease_hold = hold, .emit = emit
    };
    f->crm = crm_new(&f->env);
    f->world->status->disarm_mode = g_strdup(mode);
    f->world->status->disarm_state = g_strdup("disarming");
}

static void
tear_down(Fixture *f)
{
    crm_free(f->crm);
    ha_world_free(f->world);
}

static const char *
after_round(Fixture *f)
{
    HaRound round;

    round_begin(&round, f->crm, &f->env, f->world, f->world->status);
    round_run(&round);
    ha_status_free(f->world->status);
    f->world->status = g_steal_pointer(&round.status);
    round_end(&round);
    return f->world->status->disarm_state;
}

static void
answer(Fixture *f, const char *sid)
{
    const HaService *service = cluster_service(f->world, sid);
    HaLrmStatus *lrm = g_hash_table_lookup(f->world->lrm, service->node);

    ha_lrm_status_set(lrm, service->uid, sid, service->state, HA_RC_OK, NULL);
}

static void
local_managers(Fixture *f, HaMode mode, const char *state)
{
    for (int i = 1; i <= 3; i++) {
        g_autofree char *node = g_strdup_printf("node%d", i);
        HaLrmStatus *lrm = g_hash_table_lookup(f->world->lrm, node);
        lrm->mode = mode;
        g_free(lrm->state);
        lrm->state = g_strdup(state);
    }
}

/* S33: on record without a guard, before the lease is given back. */
static void
let_go(Fixture *f, const char *sid)
{
    cluster_config(f->world, sid)->run->guard = (HaGeneration){ 0, 0 };
}

/* Stopped, moved, and not started yet: frozen like that it would be down until HA is armed. */
static void
test_waits_until_it_runs(void)
{
    static const char *const modes[] = { "freeze", "ignore" };

    for (size_t i = 0; i < G_N_ELEMENTS(modes); i++) {
        Fixture f;
        set_up(&f, modes[i]);
        HaService *service = cluster_service(f.world, "vm:100");
        service->state = HA_STATE_RELOCATE;
        service->target = g_strdup("node2");
        g_assert_cmpstr(after_round(&f), ==, "deferred");

        answer(&f, "vm:100");
        g_assert_cmpstr(after_round(&f), ==, "deferred");
        service = cluster_service(f.world, "vm:100");
        g_assert_cmpint(service->state, ==, HA_STATE_STARTED);
        g_assert_cmpstr(service->node, ==, "node2");

        answer(&f, "vm:100");
        after_round(&f);
        g_assert_cmpstr(after_round(&f), ==, "disarming");
        tear_down(&f);
    }
}

/* Only the LRM knows that a pre-start hook has failed to create what the VM lacks. */
static void
test_does_not_wait_for_an_obstacle(void)
{
    Fixture f;

    set_up(&f, "freeze");
    cluster_service(f.world, "vm:100")->awaited = true;
    HaLrmStatus *lrm = g_hash_table_lookup(f.world->lrm, "node1");
    g_hash_table_remove_all(lrm->results);
    g_assert_cmpstr(after_round(&f), ==, "deferred");
    ha_lrm_waits_add(&lrm->waits, "vm:100", &(HaLrmWait){ HA_LRM_WAIT_OBSTACLE });
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    tear_down(&f);
}

/* What a node means to do does not keep its watchdog from resetting it. */
static void
test_is_over_with_the_last_lease(void)
{
    Fixture f;

    set_up(&f, "freeze");
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    local_managers(&f, HA_MODE_DISARM, "active");
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    let_go(&f, "vm:100");
    let_go(&f, "vm:101");
    let_go(&f, "vm:102");
    local_managers(&f, HA_MODE_DISARM, "wait_for_agent_lock");
    g_assert_cmpstr(after_round(&f), ==, "disarmed");
    tear_down(&f);
}

/* A node in maintenance has a watchdog, too; its guests leave it once HA is armed again. */
static void
test_counts_maintenance(void)
{
    Fixture f;

    set_up(&f, "freeze");
    g_hash_table_add(f.world->status->requests, g_strdup("node2"));
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    local_managers(&f, HA_MODE_DISARM, "wait_for_agent_lock");
    for (int i = 0; i < 3; i++)
        let_go(&f, ((const char *[]){ "vm:100", "vm:101", "vm:102" })[i]);
    HaLrmStatus *lrm = g_hash_table_lookup(f.world->lrm, "node2");
    lrm->mode = HA_MODE_MAINTENANCE;
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    lrm->mode = HA_MODE_DISARM;
    g_assert_cmpstr(after_round(&f), ==, "disarmed");
    g_assert_cmpint(ha_status_node(f.world->status, "node2"), ==, HA_NODE_MAINTENANCE);

    g_clear_pointer(&f.world->status->disarm_mode, g_free);
    local_managers(&f, HA_MODE_MAINTENANCE, "maintenance");
    after_round(&f);
    g_assert_cmpint(cluster_service(f.world, "vm:101")->state, !=, HA_STATE_FREEZE);
    tear_down(&f);
}

static void
lose_record(Fixture *f, const char *sid)
{
    g_clear_pointer(&cluster_config(f->world, sid)->run, ha_run_free);
}

/* Cut off before it has let go, the node ends its guests: they are not left lying. */
static void
test_brings_back_what_it_has_ended(void)
{
    static const char *const modes[] = { "freeze", "ignore" };

    for (size_t i = 0; i < G_N_ELEMENTS(modes); i++) {
        Fixture f;
        set_up(&f, modes[i]);
        g_assert_cmpstr(after_round(&f), ==, "disarming");
        g_autofree char *uid = g_strdup(cluster_service(f.world, "vm:101")->uid);

        cluster_node(f.world, "node2")->online = false;
        g_assert_cmpstr(after_round(&f), ==, "deferred");
        const HaService *service = cluster_service(f.world, "vm:101");
        g_assert_cmpint(service->state, ==, HA_STATE_STARTED);
        g_assert_cmpstr(service->uid, !=, uid);

        /* It is back, and has it still. */
        cluster_node(f.world, "node2")->online = true;
        g_assert_cmpstr(after_round(&f), ==, "deferred");
        answer(&f, "vm:101");
        after_round(&f);
        g_assert_cmpstr(after_round(&f), ==, "disarming");
        tear_down(&f);
    }
}

/* Nobody saw the node away: a master that is cut off itself sees itself there all the time. */
static void
test_brings_back_what_ended_unseen(void)
{
    Fixture f;

    set_up(&f, "freeze");
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    lose_record(&f, "vm:101");
    local_managers(&f, HA_MODE_DISARM, "wait_for_agent_lock");
    let_go(&f, "vm:100");
    let_go(&f, "vm:102");
    g_assert_cmpstr(after_round(&f), ==, "deferred");
    g_assert_cmpint(cluster_service(f.world, "vm:100")->state, ==, HA_STATE_FREEZE);
    g_assert_cmpint(cluster_service(f.world, "vm:101")->state, ==, HA_STATE_STARTED);
    tear_down(&f);
}

/* What was let go, or is not to run, is nobody's business any more. */
static void
test_leaves_alone_what_it_let_go(void)
{
    Fixture f;

    set_up(&f, "freeze");
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    local_managers(&f, HA_MODE_DISARM, "wait_for_agent_lock");
    let_go(&f, "vm:100");
    let_go(&f, "vm:101");
    cluster_config(f.world, "vm:102")->state = HA_REQUEST_STOPPED;
    lose_record(&f, "vm:102");
    cluster_node(f.world, "node2")->online = false;
    g_assert_cmpstr(after_round(&f), ==, "disarmed");
    g_assert_cmpint(cluster_service(f.world, "vm:101")->state, ==, HA_STATE_FREEZE);
    g_assert_cmpint(cluster_service(f.world, "vm:102")->state, ==, HA_STATE_FREEZE);
    tear_down(&f);
}

static void
release(Fixture *f, const char *lease)
{
    ((HaLeaseView *)g_hash_table_lookup(f->world->leases, lease))->state = HA_LEASE_FREE;
}

/* Stopped by an administrator, or not started after a boot: nobody there says that it has let go.
 * What it left running runs on; what was ended with its lease is brought back first. */
static void
test_does_not_wait_for_the_silent(void)
{
    HaLrmStatus *lrm;
    Fixture f;

    /* It had left in order, or was killed as it let go. */
    for (size_t i = 0; i < 2; i++) {
        set_up(&f, "freeze");
        local_managers(&f, HA_MODE_DISARM, "wait_for_agent_lock");
        let_go(&f, "vm:100");
        let_go(&f, "vm:101");
        let_go(&f, "vm:102");
        lrm = g_hash_table_lookup(f.world->lrm, "node2");
        lrm->mode = i == 0 ? HA_MODE_RESTART : HA_MODE_DISARM;
        g_free(lrm->state);
        lrm->state = g_strdup("active");
        clock_ms = 20000;
        g_assert_cmpstr(after_round(&f), ==, "disarming"); /* it has its lease */
        release(&f, "ha_agent_node2_lock");
        g_assert_cmpstr(after_round(&f), ==, "disarming");
        clock_ms = 29999;
        g_assert_cmpstr(after_round(&f), ==, "disarming");
        clock_ms = 30000;
        g_assert_cmpstr(after_round(&f), ==, "disarmed");
        tear_down(&f);
    }

    set_up(&f, "freeze");
    local_managers(&f, HA_MODE_DISARM, "wait_for_agent_lock");
    let_go(&f, "vm:100");
    let_go(&f, "vm:102");
    lrm = g_hash_table_lookup(f.world->lrm, "node2");
    lrm->mode = HA_MODE_ACTIVE;
    release(&f, "ha_agent_node2_lock");
    g_assert_cmpstr(after_round(&f), ==, "disarming");
    clock_ms = 11000;
    g_assert_cmpstr(after_round(&f), ==, "deferred");
    g_assert_cmpint(cluster_service(f.world, "vm:101")->state, ==, HA_STATE_RECOVERY);
    tear_down(&f);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/disarm/waits-until-it-runs", test_waits_until_it_runs);
    g_test_add_func("/ha/disarm/does-not-wait-for-an-obstacle", test_does_not_wait_for_an_obstacle);
    g_test_add_func("/ha/disarm/is-over-with-the-last-lease", test_is_over_with_the_last_lease);
    g_test_add_func("/ha/disarm/counts-maintenance", test_counts_maintenance);
    g_test_add_func("/ha/disarm/brings-back-what-it-has-ended", test_brings_back_what_it_has_ended);
    g_test_add_func("/ha/disarm/brings-back-what-ended-unseen", test_brings_back_what_ended_unseen);
    g_test_add_func("/ha/disarm/leaves-alone-what-it-let-go", test_leaves_alone_what_it_let_go);
    g_test_add_func("/ha/disarm/does-not-wait-for-the-silent", test_does_not_wait_for_the_silent);
    return g_test_run();
}
