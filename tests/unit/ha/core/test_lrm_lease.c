#include "cluster.h"
#include "ha/core/lrm/lrm_priv.h"

/* The local manager of node1 gives its lease up, and vm:100 runs on (S33): on record without a
 * guard first, then out of the gate, then the device is closed. */
typedef struct {
    HaEnv env; /* first: the core hands it back */
    HaTiming timing;
    HaWorld *world;
    HaLocal local;
    GPtrArray *done; /* char *: what was asked for, in order */
    uint64_t job;
    int64_t now_ms;
    bool end_pending; /* the gate is not proven empty yet */
    LeaseLoop *loop;
    Lrm *lrm;
} Fixture;

static HaTime
env_now(HaEnv *env)
{
    int64_t ms = ((Fixture *)env)->now_ms;
    return (HaTime){ ms, ms };
}

static HaOutcome
env_submit(HaEnv *env, const HaJob *job, int *rc)
{
    Fixture *f = (Fixture *)env;

    g_assert_cmpint(job->kind, ==, HA_JOB_GUARD);
    g_assert_true(ha_generation_none(job->generation));
    g_ptr_array_add(f->done, g_strdup_printf("out %s", job->sid));
    f->job = job->id;
    return HA_PENDING;
}

static HaOutcome
env_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    Fixture *f = (Fixture *)env;

    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];
        if (change->kind == HA_CHANGE_LRM_STATUS)
            continue;
        g_assert_cmpint(change->kind, ==, HA_CHANGE_GUARD);
        g_ptr_array_add(f->done, g_strdup_printf("unguard %s", change->sid));
        cluster_config(f->world, change->sid)->run->guard = change->generation;
    }
    return HA_DONE;
}

static HaOutcome
env_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    if (verb == HA_GUARD_PROMISE)
        return HA_DONE;
    if (((Fixture *)env)->end_pending)
        return HA_PENDING;
    g_assert_true(verb == HA_GUARD_END || verb == HA_GUARD_CLOSE);
    g_ptr_array_add(((Fixture *)env)->done, g_strdup(verb == HA_GUARD_END ? "end" : "close"));
    return HA_DONE;
}

static const HaWorld *
env_read(HaEnv *env)
{
    return ((Fixture *)env)->world;
}

static HaOutcome
env_hold(HaEnv *env, const char *name, HaLease *lease)
{
    lease->generation = (HaGeneration){ 1, 5 };
    lease->heard = env_now(env);
    return HA_DONE;
}

static HaOutcome
env_release(HaEnv *env, const char *name, HaGeneration generation)
{
    return HA_PENDING;
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
    g_test_message("%s", ha_event_name(event));
}

static void
lives_in(Fixture *f, const char *gate)
{
    g_hash_table_insert(f->local.gates, g_strdup("vm:100"), g_strdup(gate));
}

static void
set_up(Fixture *f)
{
    *f = (Fixture){ .now_ms = 1000000, .done = g_ptr_array_new_with_free_func(g_free) };
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node1",
                      .timing = &f->timing,
                      .now = env_now,
                      .read = env_read,
                      .lease_hold = env_hold,
                      .submit = env_submit,
                      .commit = env_commit,
                      .guard = env_guard,
                      .lease_release = env_release,
                      .emit = env_emit };
    f->world = cluster_new(3, 1);
    f->world->local = &f->local;
    f->world->boot = g_strdup("boot");
    f->local.running = g_hash_table_new(g_str_hash, g_str_equal);
    f->local.busy = g_hash_table_new(g_str_hash, g_str_equal);
    f->local.gates = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    f->loop = lease_loop_new(&f->env, NULL);
    f->lrm = lrm_new(&f->env, f->loop);
    HaLease lease = { .generation = { 1, 5 }, .heard = env_now(&f->env) };
    lrm_follow_lease(f->lrm, lease_loop_hold(f->loop, &lease));
    lives_in(f, "1.5");
}

static void
tear_down(Fixture *f)
{
    lrm_free(f->lrm);
    lease_loop_free(f->loop);
    ha_world_free(f->world);
    g_hash_table_unref(f->local.running);
    g_hash_table_unref(f->local.busy);
    g_hash_table_unref(f->local.gates);
    g_ptr_array_unref(f->done);
}

static void
assert_done(Fixture *f, const char *expected)
{
    g_ptr_array_add(f->done, NULL);
    g_autofree char *done = g_strjoinv(", ", (char **)f->done->pdata);
    g_assert_cmpstr(done, ==, expected);
    g_ptr_array_set_size(f->done, 0);
}

static void
test_order(void)
{
    Fixture f;

    set_up(&f);
    g_assert_false(lrm_release(f.lrm, &f.env, f.world));
    assert_done(&f, "unguard vm:100");
    g_assert_false(lrm_release(f.lrm, &f.env, f.world));
    g_assert_false(lrm_release(f.lrm, &f.env, f.world)); /* the job is under way */
    assert_done(&f, "out vm:100");
    lives_in(&f, "u");
    g_assert_true(lrm_gate_job_done(f.lrm, f.job));
    g_assert_true(lrm_release(f.lrm, &f.env, f.world));
    assert_done(&f, "end, close");
    tear_down(&f);
}

/* The cluster filesystem refuses an update with more than 1024 conditions. */
static void
test_batches(void)
{
    enum { VMS = 1100, CONDITIONS_MAX = 1024, STEPS = 3 };
    Fixture f;

    set_up(&f);
    ha_world_free(f.world);
    f.world = cluster_new(1, VMS);
    f.world->local = &f.local;
    f.world->boot = g_strdup("boot");
    for (int step = 0; step < STEPS; step++) {
        guint before = f.done->len;

        g_assert_false(lrm_release(f.lrm, &f.env, f.world));
        g_assert_cmpuint(f.done->len - before, <, CONDITIONS_MAX);
    }
    g_assert_cmpuint(f.done->len, ==, VMS);
    g_assert_cmpuint(f.job, ==, 0); /* no VM leaves the gate before all are unguarded */
    tear_down(&f);
}

/* It left, and came back into the gate by a migration while something else held the release up. */
static void
test_back_in_the_gate(void)
{
    Fixture f;

    set_up(&f);
    lrm_release(f.lrm, &f.env, f.world);
    lrm_release(f.lrm, &f.env, f.world);
    assert_done(&f, "unguard vm:100, out vm:100");
    g_assert_true(lrm_gate_job_done(f.lrm, f.job));
    g_assert_false(lrm_release(f.lrm, &f.env, f.world)); /* still there, or there again */
    assert_done(&f, "out vm:100");
    tear_down(&f);
}

/* It has its lease, and vm:100 does not run yet. */
static void
work_without_guest(Fixture *f)
{
    g_clear_pointer(&cluster_config(f->world, "vm:100")->run, ha_run_free);
    g_hash_table_remove_all(f->local.gates);
    f->local.owner = (HaGeneration){ 1, 5 };
    f->lrm->state = LRM_ACTIVE;
}

/* vm:100 is to be started and cannot be yet: a disarm does not wait for that. */
static void
test_disarmed_while_one_waits(void)
{
    Fixture f;

    set_up(&f);
    work_without_guest(&f);
    g_hash_table_add(f.local.busy, (gpointer) "vm:100");
    lrm_step(f.lrm, &f.env);
    g_assert_cmpuint(f.lrm->workers->len, ==, 1);

    f.world->status->disarm_mode = g_strdup("freeze");
    f.world->status->disarm_state = g_strdup("disarming");
    cluster_service(f.world, "vm:100")->state = HA_STATE_FREEZE;
    f.world->status_version++;
    lrm_step(f.lrm, &f.env);
    assert_done(&f, "end, close");
    g_assert_cmpstr(lrm_state(f.lrm), ==, "wait_for_agent_lock");
    tear_down(&f);
}

static void
put_into_maintenance(Fixture *f)
{
    f->local.owner = (HaGeneration){ 1, 5 };
    f->lrm->state = LRM_MAINTENANCE;
    g_hash_table_add(f->local.running, (gpointer) "vm:100");
    g_hash_table_add(f->world->status->requests, g_strdup("node1"));
}

static void
assert_lets_go(Fixture *f)
{
    lrm_step(f->lrm, &f->env);
    lrm_step(f->lrm, &f->env);
    lives_in(f, "u");
    g_assert_true(lrm_gate_job_done(f->lrm, f->job));
    lrm_step(f->lrm, &f->env);
    assert_done(f, "unguard vm:100, out vm:100, end, close");
}

/* Its guests could not leave before HA was disarmed: it lets go of them like any other node. */
static void
test_disarmed_in_maintenance(void)
{
    static const char *const modes[] = { "freeze", "ignore" };

    for (size_t i = 0; i < G_N_ELEMENTS(modes); i++) {
        Fixture f;
        set_up(&f);
        put_into_maintenance(&f);
        f.world->status->disarm_mode = g_strdup(modes[i]);
        f.world->status->disarm_state = g_strdup("disarming");
        if (g_str_equal(modes[i], "freeze"))
            cluster_service(f.world, "vm:100")->state = HA_STATE_FREEZE;
        assert_lets_go(&f);
        g_assert_cmpstr(lrm_state(f.lrm), ==, "wait_for_agent_lock");
        g_assert_cmpint(lrm_mode(f.lrm), ==, HA_MODE_DISARM);
        tear_down(&f);
    }
}

/* A4: without quorum, it leaves its lease to a successor, but only to one that can continue it. */
static void
test_exit_without_quorum(void)
{
    static const struct {
        bool restarts;
        int age_ms; /* of the last renewal */
        bool exits;
    } cases[] = { { true, 500, true }, { true, 3000, false }, { false, 500, false } };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        g_test_message("case %zu", i);
        set_up(&f);
        f.lrm->state = LRM_ACTIVE;
        f.local.owner = (HaGeneration){ 1, 5 };
        f.local.deadline = lrm_deadline(f.lrm);
        f.world->quorate = false;
        f.now_ms += cases[i].age_ms;
        if (cases[i].restarts)
            lrm_restart(f.lrm, &f.env);
        else
            lrm_shutdown(f.lrm, &f.env, HA_SHUTDOWN_DAEMON);
        lrm_step(f.lrm, &f.env);
        g_assert_cmpint(lrm_left(f.lrm), ==, cases[i].exits);
        assert_done(&f, ""); /* the VM stays guarded, and the watchdog armed */
        tear_down(&f);
    }
}

/* A4: in maintenance, an LRM that exits waits neither for a VM that cannot leave nor for a master.
 */
static void
assert_exit_in_maintenance(bool restarts)
{
    Fixture f;

    set_up(&f);
    put_into_maintenance(&f);
    f.lrm->kept = true;
    lrm_step(f.lrm, &f.env);
    if (restarts)
        lrm_restart(f.lrm, &f.env);
    else
        lrm_shutdown(f.lrm, &f.env, HA_SHUTDOWN_DAEMON);
    ((HaLrmStatus *)g_hash_table_lookup(f.world->lrm, "node1"))->mode = lrm_mode(f.lrm);
    lrm_step(f.lrm, &f.env);
    assert_done(&f, "");
    f.now_ms += 3000;
    assert_lets_go(&f);
    g_assert_true(lrm_left(f.lrm));
    tear_down(&f);
}

static void
test_stopped_in_maintenance(void)
{
    assert_exit_in_maintenance(false);
    assert_exit_in_maintenance(true);
}

/* Given up, it runs on here: the node in maintenance lets go of it, once. */
static void
test_maintenance_with_an_error(void)
{
    Fixture f;

    set_up(&f);
    put_into_maintenance(&f);
    cluster_service(f.world, "vm:100")->state = HA_STATE_ERROR;
    f.lrm->kept = true;
    assert_lets_go(&f);
    tear_down(&f);
}

/* Its target went off meanwhile: env_submit() would refuse the move, and the master hears of it. */
static void
test_no_move_to_one_that_is_off(void)
{
    Fixture f;

    set_up(&f);
    HaService *service = cluster_service(f.world, "vm:100");
    service->state = HA_STATE_MIGRATE;
    service->target = g_strdup("node2");
    cluster_node(f.world, "node2")->online = false;
    g_hash_table_add(f.local.running, (gpointer) "vm:100");
    f.local.owner = (HaGeneration){ 1, 5 };
    f.lrm->state = LRM_ACTIVE;
    lrm_step(f.lrm, &f.env);
    const HaResult *result = g_hash_table_lookup(f.lrm->status->results, service->uid);
    g_assert_nonnull(result);
    g_assert_cmpint(result->rc, ==, HA_RC_ERROR);
    tear_down(&f);
}

/* A storage of vm:100 is lost here: nothing is tried that would only count as failed. */
static void
test_no_start_without_storage(void)
{
    Fixture f;

    set_up(&f);
    HaConfig *config = cluster_config(f.world, "vm:100");
    g_clear_pointer(&config->run, ha_run_free);
    config->unfit = g_strsplit("node1", " ", -1);
    g_hash_table_remove_all(f.local.gates);
    f.local.owner = (HaGeneration){ 1, 5 };
    f.lrm->state = LRM_ACTIVE;
    lrm_step(f.lrm, &f.env); /* a start would be refused by env_submit() */
    g_assert_cmpuint(f.lrm->workers->len, ==, 1);
    tear_down(&f);
}

/* S60: QEMU has exited with NFS writes pending, which the host reports as the unguarded gate. */
static void
test_record_kept_for_pending_writes(void)
{
    Fixture f;

    set_up(&f);
    lives_in(&f, "u");
    f.local.owner = (HaGeneration){ 1, 5 };
    f.lrm->state = LRM_ACTIVE;
    lrm_step(f.lrm, &f.env); /* env_commit() refuses a clearing, env_submit() a start */
    assert_done(&f, "");
    g_assert_cmpuint(f.lrm->workers->len, ==, 1);
    tear_down(&f);
}

static HaOutcome
submit_into_gate(HaEnv *env, const HaJob *job, int *rc)
{
    g_assert_cmpint(job->kind, ==, HA_JOB_GUARD);
    g_assert_false(ha_generation_none(job->generation));
    return HA_PENDING;
}

/* S33: a running VM that comes under HA gets its guard only once it is in the lease's gate. */
static void
test_gate_before_guard(void)
{
    Fixture f;

    set_up(&f);
    HaRun *run = cluster_config(f.world, "vm:100")->run;
    run->guard = (HaGeneration){ 0, 0 };
    lives_in(&f, "u");
    g_hash_table_add(f.local.running, (gpointer) "vm:100");
    f.env.submit = submit_into_gate;
    f.local.owner = (HaGeneration){ 1, 5 };
    f.lrm->state = LRM_ACTIVE;
    lrm_step(f.lrm, &f.env);
    g_assert_true(ha_generation_none(run->guard));

    lives_in(&f, "1.5");
    lrm_keep_records(f.lrm, &f.env, f.world);
    g_assert_cmpint(ha_generation_compare(run->guard, f.local.owner), ==, 0);
    tear_down(&f);
}

/* S26: in maintenance too, nothing starts before watchdogd keeps the deadline of a new lease. */
static void
test_no_start_unwatched(void)
{
    Fixture f;

    set_up(&f);
    g_clear_pointer(&cluster_config(f.world, "vm:100")->run, ha_run_free);
    g_hash_table_remove_all(f.local.gates);
    g_hash_table_add(f.world->status->requests, g_strdup("node1"));
    f.lrm->state = LRM_MAINTENANCE;
    lrm_step(f.lrm, &f.env); /* a start would be refused by env_submit() */
    g_assert_cmpstr(lrm_state(f.lrm), ==, "maintenance");
    g_assert_cmpuint(f.lrm->workers->len, ==, 1);
    tear_down(&f);
}

/* Maintenance is over, and nothing is here to be looked after: the lease is taken once. */
static void
test_back_from_maintenance(void)
{
    Fixture f;

    set_up(&f);
    HaService *service = cluster_service(f.world, "vm:100");
    g_free(service->node);
    service->node = g_strdup("node2");
    g_clear_pointer(&cluster_config(f.world, "vm:100")->run, ha_run_free);
    g_hash_table_remove_all(f.local.gates);
    f.lrm->state = LRM_MAINTENANCE;
    lrm_step(f.lrm, &f.env); /* watchdogd does not keep its deadline yet */
    f.local.owner = (HaGeneration){ 1, 5 };
    lrm_step(f.lrm, &f.env);
    assert_done(&f, "");
    g_assert_cmpstr(lrm_state(f.lrm), ==, "active");
    tear_down(&f);
}

/* Something is to run here again: watchdogd may have closed the device already, so nothing starts
 * under the old lease. */
static void
test_ends_what_it_began(void)
{
    Fixture f;

    set_up(&f);
    work_without_guest(&f);
    f.lrm->kept = f.end_pending = true;
    lrm_follow_lease(f.lrm, lease_loop_close(f.loop));
    lrm_step(f.lrm, &f.env);
    f.end_pending = false;
    lrm_step(f.lrm, &f.env); /* a start would be refused by env_submit() */
    assert_done(&f, "end, close");
    g_assert_false(f.lrm->has_lease);
    tear_down(&f);
}

/* Only the lease thread runs for @ms. */
static void
block_main_loop(Fixture *f, int64_t ms)
{
    for (int64_t until_ms = f->now_ms + ms; f->now_ms < until_ms;) {
        int64_t wake_ms = lease_loop_step(f->loop);
        f->now_ms = MIN(wake_ms, until_ms);
    }
    lease_loop_step(f->loop);
}

static void
run_vm(Fixture *f)
{
    f->local.owner = (HaGeneration){ 1, 5 };
    f->lrm->state = LRM_ACTIVE;
    g_hash_table_add(f->local.running, (gpointer) "vm:100");
    lrm_step(f->lrm, &f->env);
}

static void
test_blocked_for_a_while(void)
{
    Fixture f;

    set_up(&f);
    run_vm(&f);
    for (int i = 0; i < 2; i++) {
        block_main_loop(&f, LEASE_STALL_MS - 1);
        lrm_step(f.lrm, &f.env);
    }
    assert_done(&f, "");
    g_assert_cmpstr(lrm_state(f.lrm), ==, "active");
    g_assert_cmpint(lrm_deadline(f.lrm).boot_ms, ==, f.now_ms + f.timing.fires_ms);
    tear_down(&f);
}

/* The whole local end passes unseen; the snapshot is from before it. */
static void
test_blocked_for_good(void)
{
    Fixture f;

    set_up(&f);
    run_vm(&f);
    block_main_loop(&f, LEASE_STALL_MS);
    assert_done(&f, "end, close");
    lrm_step(f.lrm, &f.env);
    assert_done(&f, "");
    g_assert_cmpstr(lrm_state(f.lrm), ==, "lost_agent_lock");
    tear_down(&f);
}

/* A VM did not stop at shutdown: without renewals the watchdog resets the host. */
static void
test_left_with_a_running_vm(void)
{
    Fixture f;

    set_up(&f);
    run_vm(&f);
    f.lrm->shutdown_requested = f.lrm->stop_failed = true;
    f.lrm->mode = HA_MODE_SHUTDOWN;
    lrm_step(f.lrm, &f.env);
    g_assert_true(lrm_left(f.lrm));
    int64_t deadline_ms = lrm_deadline(f.lrm).boot_ms;
    block_main_loop(&f, 2 * LEASE_STALL_MS);
    g_assert_cmpint(lease_loop_check_in(f.loop).deadline.boot_ms, ==, deadline_ms);
    assert_done(&f, "");
    tear_down(&f);
}

/* S18: what the local manager before us was heard with last, @ago_ms ago. */
static void
left_behind(Fixture *f, int64_t ago_ms)
{
    int64_t deadline_ms = f->now_ms - ago_ms + f->timing.fires_ms;

    lrm_follow_lease(f->lrm, lease_loop_abandon(f->loop));
    f->local.owner = (HaGeneration){ 1, 5 };
    f->local.deadline = (HaTime){ deadline_ms, deadline_ms };
    g_hash_table_add(f->local.running, (gpointer) "vm:100");
}

static void
test_goes_on_with_a_young_lease(void)
{
    Fixture f;

    set_up(&f);
    left_behind(&f, f.timing.local_end_ms - 1);
    lrm_step(f.lrm, &f.env);
    assert_done(&f, "");
    g_assert_cmpstr(lrm_state(f.lrm), ==, "active");
    tear_down(&f);
}

/* Whatever a renewal would say now: the guests are ended before anything else is asked for. */
static void
test_ends_an_old_lease(void)
{
    Fixture f;

    set_up(&f);
    left_behind(&f, f.timing.local_end_ms);
    lrm_step(f.lrm, &f.env);
    assert_done(&f, "end, close");
    g_assert_cmpstr(lrm_state(f.lrm), ==, "wait_for_agent_lock");
    tear_down(&f);
}

/* Nothing runs here, and vm:100 is on its way: it comes under the lease that its source was told.
 */
static void
test_kept_for_arrival(void)
{
    Fixture f;

    set_up(&f);
    HaService *service = cluster_service(f.world, "vm:100");
    g_free(service->node);
    service->node = g_strdup("node2");
    service->target = g_strdup("node1");
    service->state = HA_STATE_MIGRATE;
    work_without_guest(&f);
    for (int round = 0; round < 2 * f.timing.lrm_idle_rounds; round++) {
        lrm_step(f.lrm, &f.env);
        f.now_ms += f.timing.round_ms;
    }
    assert_done(&f, "");
    tear_down(&f);
}

/* Taken out of HA, vm:100 runs on, whatever becomes of the lease that vm:101 keeps. */
static void
test_let_go(void)
{
    static const char *const ways[] = { "removed", "ignored" };

    for (size_t i = 0; i < G_N_ELEMENTS(ways); i++) {
        Fixture f;
        g_test_message("%s", ways[i]);
        set_up(&f);
        ha_world_free(f.world);
        f.world = cluster_new(1, 2);
        f.world->local = &f.local;
        f.world->boot = g_strdup("boot");
        f.local.owner = (HaGeneration){ 1, 5 };
        f.lrm->state = LRM_ACTIVE;
        g_hash_table_insert(f.local.gates, g_strdup("vm:101"), g_strdup("1.5"));
        g_hash_table_add(f.local.running, (gpointer) "vm:100");
        g_hash_table_add(f.local.running, (gpointer) "vm:101");
        lrm_step(f.lrm, &f.env);
        assert_done(&f, "");

        if (g_str_equal(ways[i], "removed"))
            cluster_config(f.world, "vm:100")->unmanaged = true;
        else
            cluster_config(f.world, "vm:100")->state = HA_REQUEST_IGNORED;
        lrm_step(f.lrm, &f.env);
        assert_done(&f, ""); /* the master's word counts, not the file alone */
        g_hash_table_remove(f.world->status->services, "vm:100");
        f.world->status_version++;
        lrm_step(f.lrm, &f.env);
        assert_done(&f, "unguard vm:100");
        lrm_step(f.lrm, &f.env);
        assert_done(&f, "out vm:100");
        lives_in(&f, "u");
        g_assert_true(lrm_gate_job_done(f.lrm, f.job));
        lrm_step(f.lrm, &f.env);
        assert_done(&f, "");
        g_assert_cmpstr(lrm_state(f.lrm), ==, "active");
        tear_down(&f);
    }
}

/* ------------------------------------------------------------------ hosts that go down together */

static void
goes_down(Fixture *f, const char *node, HaMode mode)
{
    ((HaLrmStatus *)g_hash_table_lookup(f->world->lrm, node))->mode = mode;
}

/* node1 has nothing, vm:100 runs on node3. */
static void
told_to_leave(Fixture *f)
{
    set_up(f);
    HaRun *run = cluster_config(f->world, "vm:100")->run;
    g_free(run->node);
    run->node = g_strdup("node3");
    f->lrm->shutdown_requested = true;
    f->lrm->shutdown = HA_SHUTDOWN_POWEROFF;
    f->lrm->told_to_leave = env_now(&f->env);
}

static bool
may_leave_after(Fixture *f, int64_t ms)
{
    f->now_ms = 1000000 + ms;
    return lrm_may_leave(f->lrm, &f->env, f->world);
}

static void
test_leaves(void)
{
    Fixture f;

    told_to_leave(&f);
    g_assert_false(may_leave_after(&f, 1999)); /* do others go down, too? */
    g_assert_true(may_leave_after(&f, 2000));
    cluster_node(f.world, "node2")->online = false;
    g_assert_false(may_leave_after(&f, 9999)); /* node3 would be alone */
    g_assert_true(may_leave_after(&f, 10000)); /* and it is what somebody wants */
    tear_down(&f);
}

static void
test_leaves_last(void)
{
    Fixture f;

    told_to_leave(&f);
    goes_down(&f, "node2", HA_MODE_SHUTDOWN);
    goes_down(&f, "node3", HA_MODE_RESTART);
    g_assert_false(may_leave_after(&f, 60000)); /* vm:100 takes its time */
    cluster_config(f.world, "vm:100")->run->guard = (HaGeneration){ 0, 0 };
    g_assert_true(may_leave_after(&f, 60001));
    f.lrm->shutdown = HA_SHUTDOWN_DAEMON;
    cluster_config(f.world, "vm:100")->run->guard = (HaGeneration){ 1, 5 };
    g_assert_true(may_leave_after(&f, 0));
    tear_down(&f);
}

/* Policy "migrate": whoever has nobody to take its services stops them. */
static void
test_nowhere_to_go(void)
{
    Fixture f;

    told_to_leave(&f);
    f.lrm->mode = HA_MODE_MAINTENANCE;
    f.now_ms += 2000;
    g_assert_false(lrm_has_nowhere_to_go(f.lrm, &f.env, f.world));
    goes_down(&f, "node2", HA_MODE_MAINTENANCE);
    g_assert_false(lrm_has_nowhere_to_go(f.lrm, &f.env, f.world));
    cluster_node(f.world, "node3")->online = false;
    g_assert_true(lrm_has_nowhere_to_go(f.lrm, &f.env, f.world));
    tear_down(&f);
}

/* S61: watchdogd learns of a longer W even if no further renewal is heard. */
static void
test_longer_times(void)
{
    Fixture f;

    set_up(&f);
    ha_timing("fast", &(HaTimingFacts){ .tolerance_ms = 30000 }, &f.timing, NULL);
    g_assert_cmpint(lease_loop_check_in(f.loop).deadline.boot_ms, ==, f.now_ms + f.timing.fires_ms);
    tear_down(&f);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/lease/order", test_order);
    g_test_add_func("/ha/core/lease/batches", test_batches);
    g_test_add_func("/ha/core/lease/back-in-the-gate", test_back_in_the_gate);
    g_test_add_func("/ha/core/lease/disarmed-while-one-waits", test_disarmed_while_one_waits);
    g_test_add_func("/ha/core/lease/disarmed-in-maintenance", test_disarmed_in_maintenance);
    g_test_add_func("/ha/core/lease/maintenance-with-an-error", test_maintenance_with_an_error);
    g_test_add_func("/ha/core/lease/exit-without-quorum", test_exit_without_quorum);
    g_test_add_func("/ha/core/lease/stopped-in-maintenance", test_stopped_in_maintenance);
    g_test_add_func("/ha/core/lease/no-move-to-one-that-is-off", test_no_move_to_one_that_is_off);
    g_test_add_func("/ha/core/lease/no-start-without-storage", test_no_start_without_storage);
    g_test_add_func("/ha/core/lease/gate-before-guard", test_gate_before_guard);
    g_test_add_func("/ha/core/lease/pending-writes", test_record_kept_for_pending_writes);
    g_test_add_func("/ha/core/lease/no-start-unwatched", test_no_start_unwatched);
    g_test_add_func("/ha/core/lease/goes-on-with-a-young-lease", test_goes_on_with_a_young_lease);
    g_test_add_func("/ha/core/lease/ends-an-old-lease", test_ends_an_old_lease);
    g_test_add_func("/ha/core/lease/back-from-maintenance", test_back_from_maintenance);
    g_test_add_func("/ha/core/lease/ends-what-it-began", test_ends_what_it_began);
    g_test_add_func("/ha/core/lease/kept-for-arrival", test_kept_for_arrival);
    g_test_add_func("/ha/core/lease/blocked-for-a-while", test_blocked_for_a_while);
    g_test_add_func("/ha/core/lease/blocked-for-good", test_blocked_for_good);
    g_test_add_func("/ha/core/lease/left-with-a-running-vm", test_left_with_a_running_vm);
    g_test_add_func("/ha/core/lease/longer-times", test_longer_times);
    g_test_add_func("/ha/core/lease/let-go", test_let_go);
    g_test_add_func("/ha/core/lease/leaves", test_leaves);
    g_test_add_func("/ha/core/lease/leaves-last", test_leaves_last);
    g_test_add_func("/ha/core/lease/nowhere-to-go", test_nowhere_to_go);
    return g_test_run();
}
