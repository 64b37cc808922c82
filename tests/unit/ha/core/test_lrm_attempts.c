#include "cluster.h"
#include "ha/core/lrm/lrm_priv.h"

/* The LRM of node1, which has vm:100, vm:103, vm:106 and so on. All of them run at first. */
typedef struct {
    HaEnv env; /* first: the core hands it back */
    HaTiming timing;
    HaWorld *world;
    HaLocal local;
    int64_t now_ms;
    bool starts_fail, starts_hang;
    GString *starts; /* the second of each start */
    int moves;       /* they never end */
    int aborts;
    int64_t post_start_limit_ms; /* of the last cancellation for vm:100 */
    Lrm *lrm;
} Fixture;

enum { BEGIN_MS = 1000000 };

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

    if (job->kind != HA_JOB_START) {
        f->moves++;
        return HA_PENDING;
    }
    g_string_append_printf(f->starts, "%d ", (int)((f->now_ms - BEGIN_MS) / 1000));
    if (f->starts_hang) {
        return HA_PENDING;
    }
    if (!f->starts_fail) {
        g_hash_table_add(f->local.running, g_strdup(job->sid));
    }
    *rc = f->starts_fail ? HA_RC_ERROR : HA_RC_OK;
    return HA_DONE;
}

static void
env_abort_job(HaEnv *env, uint64_t id)
{
    ((Fixture *)env)->aborts++;
}

static bool
env_cancel_post_start(HaEnv *env, const char *sid, int64_t limit_ms)
{
    if (g_str_equal(sid, "vm:100")) {
        ((Fixture *)env)->post_start_limit_ms = limit_ms;
    }
    return false;
}

static bool
env_adopt_move(HaEnv *env, const char *sid, uint64_t id)
{
    return true;
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
    g_test_message("%s", ha_event_name(event));
}

static void
set_up(Fixture *f, gconstpointer data)
{
    *f = (Fixture){ .now_ms = BEGIN_MS, .starts = g_string_new(NULL), .world = cluster_new(3, 18) };
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node1",
                      .timing = &f->timing,
                      .now = env_now,
                      .submit = env_submit,
                      .abort_job = env_abort_job,
                      .cancel_post_start = env_cancel_post_start,
                      .adopt_move = env_adopt_move,
                      .emit = env_emit };
    f->world->local = &f->local;
    f->world->boot = g_strdup("boot");
    f->local.running = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    f->local.busy = g_hash_table_new(g_str_hash, g_str_equal);
    f->lrm = lrm_new(&f->env, NULL);
    f->lrm->has_lease = f->lrm->kept = f->lrm->counts = true;
    f->lrm->view = ha_status_copy(f->world->status);
    for (int vmid = 103; vmid < 118; vmid += 3) {
        g_hash_table_add(f->local.running, g_strdup_printf("vm:%d", vmid));
    }
    g_clear_pointer(&cluster_config(f->world, "vm:100")->run, ha_run_free);
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    lrm_free(f->lrm);
    ha_world_free(f->world);
    g_hash_table_unref(f->local.running);
    g_hash_table_unref(f->local.busy);
    g_string_free(f->starts, TRUE);
}

/* Returns: the second in which the LRM has a result for vm:100; -1: none up to @last_s */
static int
work_until(Fixture *f, int last_s)
{
    for (; f->now_ms <= BEGIN_MS + (last_s * 1000L); f->now_ms += 1000) {
        lrm_queue_services(f->lrm, &f->env, f->world);
        lrm_run_workers(f->lrm, &f->env, f->world);
        if (g_hash_table_contains(f->lrm->status->results, "1.1-100")) {
            return (int)((f->now_ms - BEGIN_MS) / 1000);
        }
    }
    return -1;
}

static void
test_spread(void)
{
    static const struct {
        int max_restart, max_relocate;
        const char *failed_on, *starts;
        int reported_s;
    } cases[] = {
        { 1, 1, NULL, "0 4 ", 4 }, /* another node follows soon */
        { 0, 1, NULL, "0 ", 0 },          { 1, 1, "node2", "0 60 ", 60 },
        { 1, 1, "node1", "15 60 ", 60 }, /* no other node could take it */
        { 3, 0, NULL, "0 7 27 60 ", 60 }, { 0, 0, NULL, "0 ", 60 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        g_test_message("case %zu", i);
        set_up(&f, NULL);
        f.starts_fail = true;
        cluster_config(f.world, "vm:100")->max_restart = cases[i].max_restart;
        cluster_config(f.world, "vm:100")->max_relocate = cases[i].max_relocate;
        if (cases[i].failed_on != NULL) {
            HaService *service = ha_status_service(f.lrm->view, "vm:100");

            service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
            g_ptr_array_add(service->failed_nodes, g_strdup(cases[i].failed_on));
        }
        g_assert_cmpint(work_until(&f, 100), ==, cases[i].reported_s);
        g_assert_cmpstr(f.starts->str, ==, cases[i].starts);
        tear_down(&f, NULL);
    }
}

/* The first start comes before the node has published the obstacle. */
static void
test_obstacle(Fixture *f, gconstpointer data)
{
    HaConfig *config = cluster_config(f->world, "vm:100");

    config->max_relocate = 0;
    f->starts_fail = true;
    work_until(f, 1);
    ha_obstacles_add(&config->obstacles, "node1", "no bridge", NULL, NULL);
    g_assert_cmpint(work_until(f, 299), ==, -1);
    g_assert_cmpstr(f->starts->str, ==, "0 122 242 ");

    g_clear_pointer(&config->obstacles, g_hash_table_unref);
    g_string_truncate(f->starts, 0);
    g_assert_cmpint(work_until(f, 400), ==, 360);
    g_assert_cmpstr(f->starts->str, ==, "300 360 "); /* all attempts were left */
}

static void
test_left_to_hook(Fixture *f, gconstpointer data)
{
    HaConfig *config = cluster_config(f->world, "vm:100");

    config->max_relocate = 0;
    config->left_to_hook = g_strdup("no bridge");
    f->starts_fail = true;
    g_assert_cmpint(work_until(f, 99), ==, -1);
    g_autoptr(GHashTable) waits = NULL;
    lrm_list_attempts(f->lrm, &f->env, f->world, &waits);
    g_assert_nonnull(ha_lrm_waits_find(waits, "vm:100", HA_LRM_WAIT_OBSTACLE));
    g_clear_pointer(&config->left_to_hook, g_free);
    f->starts_fail = false;
    g_assert_cmpint(work_until(f, 200), ==, 100);
    g_assert_cmpstr(f->starts->str, ==, "0 100 ");
}

static void
test_no_quorum(Fixture *f, gconstpointer data)
{
    HaConfig *config = cluster_config(f->world, "vm:100");
    g_autofree char *why = g_strdup("no quorum");

    config->max_restart = 0;
    f->world->quorate = false;
    work_until(f, 9);
    g_assert_true(
        lrm_start_failed(f->lrm, &f->env, f->world, lrm_find_worker(f->lrm, "vm:100"), &why));
    f->world->quorate = true;
    g_assert_cmpint(work_until(f, 20), ==, 10);
    g_assert_cmpstr(f->starts->str, ==, "10 ");
}

/* Else the LRM could not exit for a restart. */
static void
test_withdrawn(Fixture *f, gconstpointer data)
{
    HaService *service = ha_status_service(f->lrm->view, "vm:100");

    ha_obstacles_add(&cluster_config(f->world, "vm:100")->obstacles, "node1", "no bridge", NULL,
                     NULL);
    work_until(f, 1);
    g_assert_true(lrm_run_workers(f->lrm, &f->env, f->world));
    service->state = HA_STATE_FREEZE;
    service->uid[0] = '2';
    g_assert_false(lrm_run_workers(f->lrm, &f->env, f->world));
}

static void
test_recovery_passes_migrations(Fixture *f, gconstpointer data)
{
    HaService *recovered = ha_status_service(f->lrm->view, "vm:100");

    for (int vmid = 103; vmid < 118; vmid += 3) {
        g_autofree char *sid = g_strdup_printf("vm:%d", vmid);
        HaService *service = ha_status_service(f->lrm->view, sid);

        service->state = HA_STATE_MIGRATE;
        service->target = g_strdup("node2");
    }
    recovered->state = HA_STATE_RECOVERY;
    work_until(f, 9);
    recovered->state = HA_STATE_STARTED;
    recovered->awaited = true;
    g_assert_cmpint(work_until(f, 20), ==, 10);
    g_assert_cmpint(f->moves, ==, 4); /* of five: max_workers still limits them */
}

static void
test_hanging_starts(Fixture *f, gconstpointer data)
{
    f->starts_hang = true;
    g_hash_table_remove_all(f->local.running);
    for (int vmid = 103; vmid < 118; vmid += 3) {
        g_autofree char *sid = g_strdup_printf("vm:%d", vmid);

        g_clear_pointer(&cluster_config(f->world, sid)->run, ha_run_free);
    }
    work_until(f, 30);
    g_assert_cmpstr(f->starts->str, ==, "0 0 0 0 20 20 ");
    g_assert_cmpint(f->aborts, ==, 0);

    ha_status_service(f->lrm->view, "vm:100")->state = HA_STATE_REQUEST_STOP;
    work_until(f, 32);
    g_assert_cmpint(f->aborts, ==, 1);

    f->lrm->shutdown_requested = true;
    f->lrm->shutdown = HA_SHUTDOWN_REBOOT;
    work_until(f, 39);
    g_assert_cmpint(f->aborts, ==, 4); /* the last two get their 20 s */
    work_until(f, 40);
    g_assert_cmpint(f->aborts, ==, 6);
}

static void
request_move(Fixture *f, HaState state)
{
    HaService *service = ha_status_service(f->lrm->view, "vm:100");

    service->state = state;
    service->target = g_strdup("node2");
}

static void
test_migration_aborts_start(Fixture *f, gconstpointer data)
{
    f->starts_hang = true;
    work_until(f, 5);
    request_move(f, HA_STATE_MIGRATE);
    work_until(f, 59);
    g_assert_cmpint(f->aborts, ==, 0);
    work_until(f, 61);
    g_assert_cmpint(f->aborts, ==, 1);
}

static void
add_replica(Fixture *f, const char *node)
{
    HaConfig *config = cluster_config(f->world, "vm:100");

    config->copies = ha_copies_new();
    ha_copies_add(config->copies, node, 0, HA_LOSS_UNLIMITED);
}

/* The CRM does not learn of a crash, so a restart has was_running. */
static void
test_only_quick_migration_aborts_start(void)
{
    static const struct {
        const char *replica;
        bool was_running, should_run;
        int aborts;
    } cases[] = {
        { NULL, true, true, 1 },    { "node2", true, true, 1 },  { "node2", false, true, 1 },
        { "node3", true, true, 0 }, { "node3", false, true, 0 }, { "node3", true, false, 1 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        g_test_message("case %zu", i);
        set_up(&f, NULL);
        if (cases[i].replica != NULL) {
            add_replica(&f, cases[i].replica);
        }
        f.starts_hang = true;
        work_until(&f, 5);
        request_move(&f, HA_STATE_MIGRATE);
        ha_status_service(f.lrm->view, "vm:100")->was_running = cases[i].was_running;
        if (!cases[i].should_run) {
            cluster_config(f.world, "vm:100")->state = HA_REQUEST_STOPPED;
        }
        work_until(&f, 100);
        g_assert_cmpint(f.aborts, ==, cases[i].aborts);
        tear_down(&f, NULL);
    }
}

static void
test_crashed_vm_migrates_to_replica(void)
{
    for (int has_replica = 0; has_replica < 2; has_replica++) {
        Fixture f;

        set_up(&f, NULL);
        add_replica(&f, has_replica ? "node2" : "node3");
        g_hash_table_add(f.lrm->known_down, g_strdup("vm:100"));
        request_move(&f, HA_STATE_MIGRATE);
        ha_status_service(f.lrm->view, "vm:100")->was_running = true;
        work_until(&f, 5);
        g_assert_cmpint(f.moves, ==, has_replica);
        tear_down(&f, NULL);
    }
}

static void
shut_down(Fixture *f)
{
    f->lrm->shutdown_requested = true;
    f->lrm->shutdown = HA_SHUTDOWN_REBOOT;
    f->lrm->told_to_leave = env_now(&f->env);
}

/* The task is never aborted once QEMU runs: it may be loading the memory of a hibernated VM. */
static void
test_post_start(void)
{
    static const struct {
        HaState state;
        HaMode mode;
        bool shuts_down;
        int limit_s;
    } cases[] = {
        { HA_STATE_STARTED, HA_MODE_ACTIVE, false, 0 },
        { HA_STATE_MIGRATE, HA_MODE_ACTIVE, false, 60 },
        { HA_STATE_RELOCATE, HA_MODE_ACTIVE, false, 20 },
        { HA_STATE_REQUEST_STOP, HA_MODE_ACTIVE, false, 20 },
        { HA_STATE_STARTED, HA_MODE_MAINTENANCE, false, 60 },
        { HA_STATE_MIGRATE, HA_MODE_MAINTENANCE, true, 20 },
        { HA_STATE_STARTED, HA_MODE_SHUTDOWN, true, 20 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        g_test_message("case %zu", i);
        set_up(&f, NULL);
        f.starts_hang = true;
        work_until(&f, 5);
        g_hash_table_add(f.local.running, g_strdup("vm:100"));
        ha_status_service(f.lrm->view, "vm:100")->state = cases[i].state;
        f.lrm->mode = cases[i].mode;
        if (cases[i].shuts_down) {
            shut_down(&f);
        }
        work_until(&f, 100);
        g_assert_cmpint(f.post_start_limit_ms, ==, cases[i].limit_s * 1000L);
        g_assert_cmpint(f.aborts, ==, 0);
        tear_down(&f, NULL);
    }
}

/* The second abort kills the task, which a committed post-copy still needs. */
static void
test_cancellation(void)
{
    for (int commits = 0; commits < 2; commits++) {
        Fixture f;

        set_up(&f, NULL);
        request_move(&f, HA_STATE_MIGRATE);
        g_hash_table_add(f.local.busy, (gpointer) "vm:100"); /* the task of an earlier LRM */
        shut_down(&f);
        work_until(&f, 29);
        g_assert_cmpint(f.aborts, ==, 0);
        work_until(&f, 31);
        g_assert_cmpint(f.aborts, ==, 1);
        if (commits) {
            g_free(cluster_config(f.world, "vm:100")->node);
            cluster_config(f.world, "vm:100")->node = g_strdup("node2");
        }
        work_until(&f, 60);
        g_assert_cmpint(f.aborts, ==, commits ? 1 : 2);
        g_assert_cmpint(f.moves, ==, 0);
        tear_down(&f, NULL);
    }
}

static void
test_relocation_stops_first(Fixture *f, gconstpointer data)
{
    request_move(f, HA_STATE_RELOCATE);
    g_hash_table_add(f->local.running, g_strdup("vm:100"));
    shut_down(f);
    work_until(f, 40);
    g_hash_table_remove(f->local.running, "vm:100");
    work_until(f, 50); /* its post-stop hook */
    g_assert_cmpint(f->aborts, ==, 0);
    cluster_config(f->world, "vm:100")->lock = g_strdup("migrate");
    work_until(f, 51);
    g_assert_cmpint(f->aborts, ==, 1);
}

static void
test_relocation_loses_target(Fixture *f, gconstpointer data)
{
    HaNode *target = cluster_node(f->world, "node2");

    request_move(f, HA_STATE_RELOCATE);
    work_until(f, 5);
    cluster_config(f->world, "vm:100")->lock = g_strdup("migrate");
    target->online = false;
    target->restarting = true;
    work_until(f, 10);
    g_assert_cmpint(f->aborts, ==, 0);
    target->restarting = false;
    work_until(f, 11);
    g_assert_cmpint(f->aborts, ==, 1);
}

static void
test_stop_cancels_offline_copy(void)
{
    enum { COPIES, QUEUED, LIVE, SHARED, CASES };

    for (int i = 0; i < CASES; i++) {
        Fixture f;

        g_test_message("case %d", i);
        set_up(&f, NULL);
        if (i != SHARED) {
            add_replica(&f, "node3");
        }
        if (i == LIVE) {
            g_hash_table_add(f.local.running, g_strdup("vm:100"));
        }
        request_move(&f, HA_STATE_MIGRATE);
        if (i != QUEUED) {
            work_until(&f, 5);
        }
        g_assert_cmpint(f.aborts, ==, 0);
        ha_status_service(f.lrm->view, "vm:100")->command = g_strdup("stop");
        work_until(&f, 6);
        g_assert_cmpint(f.aborts, ==, i == COPIES);
        g_assert_cmpint(f.moves, ==, i != QUEUED);
        tear_down(&f, NULL);
    }
}

static void
test_migration_of_stopped_vm(void)
{
    static const struct {
        bool was_running, has_local_disks, should_run;
        int moves;
    } cases[] = {
        { true, true, true, 0 },
        { false, true, true, 1 }, /* it migrates because it cannot start here, for example */
        { true, false, true, 1 },
        { true, true, false, 1 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Fixture f;

        set_up(&f, NULL);
        HaConfig *config = cluster_config(f.world, "vm:100");
        request_move(&f, HA_STATE_MIGRATE);
        ha_status_service(f.lrm->view, "vm:100")->was_running = cases[i].was_running;
        if (cases[i].has_local_disks) {
            config->copies = g_hash_table_new(g_str_hash, g_str_equal);
        }
        config->state = cases[i].should_run ? HA_REQUEST_STARTED : HA_REQUEST_STOPPED;
        g_assert_cmpint(work_until(&f, 5), ==, cases[i].moves > 0 ? -1 : 0);
        g_assert_cmpint(f.moves, ==, cases[i].moves);
        tear_down(&f, NULL);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/lrm-attempts/spread", test_spread);
    g_test_add("/lrm-attempts/obstacle", Fixture, NULL, set_up, test_obstacle, tear_down);
    g_test_add("/lrm-attempts/left-to-hook", Fixture, NULL, set_up, test_left_to_hook, tear_down);
    g_test_add("/lrm-attempts/no-quorum", Fixture, NULL, set_up, test_no_quorum, tear_down);
    g_test_add("/lrm-attempts/withdrawn", Fixture, NULL, set_up, test_withdrawn, tear_down);
    g_test_add("/lrm-attempts/recovery-passes-migrations", Fixture, NULL, set_up,
               test_recovery_passes_migrations, tear_down);
    g_test_add_func("/lrm-attempts/post-start", test_post_start);
    g_test_add("/lrm-attempts/hanging-starts", Fixture, NULL, set_up, test_hanging_starts,
               tear_down);
    g_test_add("/lrm-attempts/migration-aborts-start", Fixture, NULL, set_up,
               test_migration_aborts_start, tear_down);
    g_test_add_func("/lrm-attempts/only-quick-migration-aborts-start",
                    test_only_quick_migration_aborts_start);
    g_test_add_func("/lrm-attempts/crashed-vm-migrates-to-replica",
                    test_crashed_vm_migrates_to_replica);
    g_test_add_func("/lrm-attempts/stop-cancels-offline-copy", test_stop_cancels_offline_copy);
    g_test_add_func("/lrm-attempts/cancellation", test_cancellation);
    g_test_add("/lrm-attempts/relocation-stops-first", Fixture, NULL, set_up,
               test_relocation_stops_first, tear_down);
    g_test_add("/lrm-attempts/relocation-loses-target", Fixture, NULL, set_up,
               test_relocation_loses_target, tear_down);
    g_test_add_func("/lrm-attempts/migration-of-stopped-vm", test_migration_of_stopped_vm);
    return g_test_run();
}
