#include "cluster.h"
#include "ha/core/lrm/lrm_priv.h"
#include "ha/core/model/ends.h"

/* A local manager of node1, with vm:100 on it, in a world that answers everything at once. */
typedef struct {
    HaEnv env; /* first: the core hands it back */
    HaTiming timing;
    HaWorld *world;
    HaLocal local;
    int64_t now_ms;
    GPtrArray *jobs; /* char *: "stop vm:100 0" */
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
    GHashTable *running = f->local.running;

    g_ptr_array_add(f->jobs, job->kind == HA_JOB_STOP
                                 ? g_strdup_printf("stop %s %d", job->sid, job->timeout_s)
                                 : g_strdup_printf("start %s", job->sid));
    if (job->kind == HA_JOB_STOP)
        g_hash_table_remove(running, job->sid);
    else
        g_hash_table_add(running, g_strdup(job->sid));
    *rc = HA_RC_OK;
    return HA_DONE;
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
    g_test_message("%s", ha_event_name(event));
}

static HaOutcome
env_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    const HaChange *change = commit->changes->pdata[0];

    g_assert_cmpint(change->kind, ==, HA_CHANGE_SET_REQUEST);
    g_ptr_array_add(((Fixture *)env)->jobs, g_strdup_printf("%s %s", change->text, change->sid));
    return HA_PENDING;
}

static void
env_forget_poweroff(HaEnv *env, const char *sid)
{
    g_hash_table_remove(((Fixture *)env)->local.powered_off, sid);
}

static void
set_up(Fixture *f)
{
    *f = (Fixture){ .now_ms = 1000000 };
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node1",
                      .timing = &f->timing,
                      .now = env_now,
                      .submit = env_submit,
                      .commit = env_commit,
                      .forget_poweroff = env_forget_poweroff,
                      .emit = env_emit };
    f->world = cluster_new(3, 3);
    f->world->local = &f->local;
    f->world->boot = g_strdup("boot");
    f->local.running = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    f->local.busy = g_hash_table_new(g_str_hash, g_str_equal);
    f->local.sick = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    f->local.powered_off = g_hash_table_new(g_str_hash, g_str_equal);
    f->local.asked_off = g_hash_table_new(g_str_hash, g_str_equal);
    f->jobs = g_ptr_array_new_with_free_func(g_free);
    f->lrm = lrm_new(&f->env, NULL);
    f->lrm->has_lease = f->lrm->kept = true;
    f->lrm->view = ha_status_copy(f->world->status);
    g_hash_table_add(f->local.running, g_strdup("vm:100"));
    ha_lrm_status_set(f->lrm->status, "1.1-100", "vm:100", HA_STATE_STARTED, HA_RC_OK, NULL);
    /* The run record goes with the process; here nobody keeps records. */
    g_clear_pointer(&cluster_config(f->world, "vm:100")->run, ha_run_free);
}

static void
tear_down(Fixture *f)
{
    lrm_free(f->lrm);
    ha_world_free(f->world);
    g_hash_table_unref(f->local.running);
    g_hash_table_unref(f->local.busy);
    g_hash_table_unref(f->local.sick);
    g_hash_table_unref(f->local.powered_off);
    g_hash_table_unref(f->local.asked_off);
    g_ptr_array_unref(f->jobs);
}

static void
work(Fixture *f)
{
    lrm_follow_poweroffs(f->lrm, &f->env, f->world);
    lrm_queue_services(f->lrm, &f->env, f->world);
    lrm_check_health(f->lrm, &f->env, f->world);
    lrm_run_workers(f->lrm, &f->env, f->world);
}

static void
fall_sick(Fixture *f)
{
    g_hash_table_insert(f->local.sick, g_strdup("vm:100"), g_strdup("no answer"));
    work(f);
    g_hash_table_remove_all(f->local.sick); /* its process is gone */
}

static const HaResult *
result(Fixture *f)
{
    return g_hash_table_lookup(f->lrm->status->results, "1.1-100");
}

static void
test_reset(void)
{
    Fixture f;

    set_up(&f);
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 0);
    fall_sick(&f);
    g_assert_cmpuint(f.jobs->len, ==, 1);
    g_assert_cmpstr(f.jobs->pdata[0], ==, "stop vm:100 0");
    g_assert_cmpint(result(&f)->rc, ==, HA_RC_OK); /* the master hears nothing of it */
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 2);
    g_assert_cmpstr(f.jobs->pdata[1], ==, "start vm:100");
    tear_down(&f);
}

static void
test_fourth_time(void)
{
    Fixture f;

    set_up(&f);
    for (int i = 0; i < 3; i++) {
        fall_sick(&f);
        work(&f);
        g_assert_cmpint(result(&f)->rc, ==, HA_RC_OK);
        f.now_ms += 60 * 1000;
    }
    fall_sick(&f);
    g_assert_cmpint(result(&f)->rc, ==, HA_RC_ERROR); /* as a start that failed here */
    g_assert_cmpuint(f.jobs->len, ==, 7);
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 7); /* the master decides where it goes */
    tear_down(&f);
}

static void
test_an_hour_later(void)
{
    Fixture f;

    set_up(&f);
    for (int i = 0; i < 8; i++) {
        fall_sick(&f);
        work(&f);
        g_assert_cmpint(result(&f)->rc, ==, HA_RC_OK);
        f.now_ms += 20 * 60 * 1000; /* three within each hour */
    }
    tear_down(&f);
}

/* What is stopped, moved, in error, or on its way is not reset. */
static void
test_left_alone(void)
{
    static const HaState states[] = { HA_STATE_STOPPED, HA_STATE_FREEZE, HA_STATE_ERROR,
                                      HA_STATE_MIGRATE, HA_STATE_RECOVERY };
    Fixture f;

    for (size_t i = 0; i < G_N_ELEMENTS(states); i++) {
        set_up(&f);
        g_test_message("%s", ha_state_name(states[i]));
        ha_status_service(f.lrm->view, "vm:100")->state = states[i];
        g_hash_table_insert(f.local.sick, g_strdup("vm:100"), g_strdup("no answer"));
        lrm_check_health(f.lrm, &f.env, f.world);
        g_assert_null(lrm_find_worker(f.lrm, "vm:100"));
        tear_down(&f);
    }
    set_up(&f);
    g_hash_table_add(f.local.busy, (gpointer) "vm:100");
    g_hash_table_insert(f.local.sick, g_strdup("vm:100"), g_strdup("no answer"));
    lrm_check_health(f.lrm, &f.env, f.world);
    g_assert_null(lrm_find_worker(f.lrm, "vm:100"));
    tear_down(&f);
}

/* A backup is not disturbed, and is over before long: nothing is tried in vain meanwhile. */
static void
test_locked(void)
{
    Fixture f;

    set_up(&f);
    HaConfig *config = cluster_config(f.world, "vm:100");
    config->lock = g_strdup("backup");
    g_hash_table_insert(f.local.sick, g_strdup("vm:100"), g_strdup("no answer"));
    work(&f);
    g_hash_table_remove_all(f.local.sick);
    HaService *service = ha_status_service(f.lrm->view, "vm:100");
    service->state = HA_STATE_STOPPED;
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 0);
    service->state = HA_STATE_STARTED;
    work(&f);
    g_hash_table_remove_all(f.local.running); /* and now it ends by itself */
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 0);
    g_assert_cmpint(result(&f)->rc, ==, HA_RC_OK);
    g_clear_pointer(&config->lock, g_free);
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 1);
    g_assert_cmpstr(f.jobs->pdata[0], ==, "start vm:100");
    tear_down(&f);
}

static void
test_ready(void)
{
    Fixture f;

    set_up(&f);
    f.lrm->dirty = false;
    lrm_note_ready(f.lrm, f.world);
    g_assert_false(f.lrm->dirty);
    f.local.ready = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_hash_table_add(f.local.ready, g_strdup("vm:100"));
    lrm_note_ready(f.lrm, f.world);
    g_assert_true(f.lrm->dirty);
    g_autofree char *text = ha_lrm_status_text(f.lrm->status);
    g_autoptr(HaLrmStatus) read = ha_lrm_status_parse(text, NULL);
    g_assert_true(g_hash_table_contains(read->ready, "vm:100"));
    f.lrm->dirty = false;
    lrm_note_ready(f.lrm, f.world);
    g_assert_false(f.lrm->dirty);
    g_clear_pointer(&f.local.ready, g_hash_table_unref);
    lrm_note_ready(f.lrm, f.world);
    g_assert_true(f.lrm->dirty);
    g_assert_null(f.lrm->status->ready);
    tear_down(&f);
}

/* One that ends on and on is started with growing pauses, and everybody can see how often. */
static void
test_ends(void)
{
    static const guint rounds[] = { 1, 1, 1, 3, 5, 9, 9, 9, 9 }; /* until it is started */
    Fixture f;

    set_up(&f);
    f.lrm->counts = true;
    for (size_t i = 0; i < G_N_ELEMENTS(rounds); i++) {
        f.lrm->dirty = false;
        g_hash_table_remove_all(f.local.running);
        for (guint round = 0; round < rounds[i]; round++) {
            g_assert_cmpuint(f.jobs->len, ==, i);
            f.world->wall_s++;
            work(&f);
            g_assert_true(f.lrm->dirty);
        }
        g_assert_cmpuint(f.jobs->len, ==, i + 1);
    }
    g_autofree char *text = ha_lrm_status_text(f.lrm->status);
    g_autoptr(HaLrmStatus) read = ha_lrm_status_parse(text, NULL);
    g_autofree char *words =
        ha_ends_text(g_hash_table_lookup(read->results, "1.1-100"), f.world->wall_s);
    g_assert_cmpstr(words, ==, "ended 9 times in the last 10 minutes, last 8 s ago");

    f.world->wall_s += 600;
    g_hash_table_remove_all(f.local.running);
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, G_N_ELEMENTS(rounds) + 1); /* at once again */
    tear_down(&f);
}

static void
test_reset_is_no_end(void)
{
    Fixture f;

    set_up(&f);
    f.world->wall_s = 5000;
    fall_sick(&f);
    work(&f);
    g_assert_cmpint(ha_ends_lately(result(&f), f.world->wall_s, NULL), ==, 0);
    g_hash_table_remove_all(f.local.running);
    work(&f);
    g_assert_cmpint(ha_ends_lately(result(&f), f.world->wall_s, NULL), ==, 1);
    tear_down(&f);
}

static void
test_removed_while_it_waits(void)
{
    Fixture f;

    set_up(&f);
    HaConfig *config = cluster_config(f.world, "vm:100");
    config->lock = g_strdup("backup");
    g_hash_table_remove_all(f.local.running);
    work(&f);
    g_assert_nonnull(lrm_find_worker(f.lrm, "vm:100"));
    g_hash_table_remove(f.lrm->view->services, "vm:100");
    g_clear_pointer(&config->lock, g_free);
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 0);
    tear_down(&f);
}

/* Started by a person it waits for nothing, however often it ended before. */
static void
test_ends_asked_anew(void)
{
    Fixture f;

    set_up(&f);
    for (int i = 0; i < 9; i++)
        ha_ends_note(g_hash_table_lookup(f.lrm->status->results, "1.1-100"), f.world->wall_s);
    g_hash_table_remove_all(f.local.running);
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 0);
    HaService *service = ha_status_service(f.lrm->view, "vm:100");
    g_free(service->uid);
    service->uid = g_strdup("1.1-200");
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 1);
    tear_down(&f);
}

/* It waits for another one, and `up` seconds more once that is up. */
static void
test_waits(void)
{
    Fixture f;
    Worker worker = { .sid = (char *)"vm:100" };

    set_up(&f);
    HaConfig *config = cluster_config(f.world, "vm:100"),
             *other = cluster_config(f.world, "vm:101");
    HaRun *run = g_steal_pointer(&other->run);
    config->depends = g_strsplit("vm:101", ",", -1);
    other->up_s = 5;
    g_assert_true(lrm_must_wait(f.lrm, &f.env, f.world, &worker, config));
    g_assert_cmpstr(worker.behind, ==, "vm:101");
    other->run = run;
    g_assert_true(lrm_must_wait(f.lrm, &f.env, f.world, &worker, config));
    f.now_ms += 4999;
    g_assert_true(lrm_must_wait(f.lrm, &f.env, f.world, &worker, config));
    f.now_ms++;
    g_assert_false(lrm_must_wait(f.lrm, &f.env, f.world, &worker, config));
    /* Up a moment before anybody here looked, as after a loss of power everywhere. */
    g_clear_pointer(&worker.behind, g_free);
    g_hash_table_remove_all(f.lrm->up_since);
    g_assert_true(lrm_must_wait(f.lrm, &f.env, f.world, &worker, config));
    f.now_ms += 5000;
    g_assert_false(lrm_must_wait(f.lrm, &f.env, f.world, &worker, config));
    tear_down(&f);
}

static HaConfig *
power_off(Fixture *f)
{
    HaConfig *config = cluster_config(f->world, "vm:100");

    config->stays_off = f->lrm->counts = true;
    g_hash_table_remove_all(f->local.running);
    g_hash_table_insert(f->local.powered_off, (gpointer) "vm:100", (gpointer) "start-1");
    return config;
}

static void
test_stays_off(void)
{
    g_autoptr(GError) conflict = g_error_new_literal(Q_ERROR, Q_ERROR_CONFLICT, "changed");
    Fixture f;

    set_up(&f);
    HaConfig *config = power_off(&f);
    work(&f);
    work(&f);
    lrm_poweroffs_committed(f.lrm, conflict);
    work(&f);
    lrm_poweroffs_committed(f.lrm, NULL);
    work(&f); /* the snapshot does not show it yet */
    config->state = HA_REQUEST_STOPPED;
    f.world->resources_version++;
    work(&f);
    work(&f); /* nor has the CRM followed */
    g_assert_cmpuint(f.jobs->len, ==, 2);
    g_assert_cmpstr(f.jobs->pdata[0], ==, "stopped vm:100");
    g_assert_cmpstr(f.jobs->pdata[1], ==, "stopped vm:100");
    config->state = HA_REQUEST_STARTED;
    f.world->resources_version++;
    work(&f);
    g_assert_cmpuint(f.jobs->len, ==, 3);
    g_assert_cmpstr(f.jobs->pdata[2], ==, "start vm:100");
    tear_down(&f);
}

static void
test_comes_back(void)
{
    enum { DEFAULT, REBOOT, CRASH, ADDED_LATER, STARTED_AT_ONCE, CASES };

    for (int i = 0; i < CASES; i++) {
        Fixture f;

        g_test_message("case %d", i);
        set_up(&f);
        HaConfig *config = power_off(&f);
        config->stays_off = i != DEFAULT;
        if (i == REBOOT) {
            g_hash_table_add(f.local.asked_off, (gpointer) "vm:100");
        } else if (i == CRASH) {
            g_hash_table_remove_all(f.local.powered_off);
        } else if (i == ADDED_LATER) {
            config->unmanaged = true;
            lrm_follow_poweroffs(f.lrm, &f.env, f.world);
            config->unmanaged = false;
        } else if (i == STARTED_AT_ONCE) { /* no snapshot shows the state stopped */
            work(&f);
            lrm_poweroffs_committed(f.lrm, NULL);
            f.world->resources_version += 2;
            g_ptr_array_set_size(f.jobs, 0);
        }
        work(&f);
        g_assert_cmpuint(f.jobs->len, ==, 1);
        g_assert_cmpstr(f.jobs->pdata[0], ==, "start vm:100");
        tear_down(&f);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/health/reset", test_reset);
    g_test_add_func("/ha/core/health/fourth-time", test_fourth_time);
    g_test_add_func("/ha/core/health/an-hour-later", test_an_hour_later);
    g_test_add_func("/ha/core/health/left-alone", test_left_alone);
    g_test_add_func("/ha/core/health/locked", test_locked);
    g_test_add_func("/ha/core/health/ready", test_ready);
    g_test_add_func("/ha/core/health/ends", test_ends);
    g_test_add_func("/ha/core/health/ends-asked-anew", test_ends_asked_anew);
    g_test_add_func("/ha/core/health/waits", test_waits);
    g_test_add_func("/ha/core/health/reset-is-no-end", test_reset_is_no_end);
    g_test_add_func("/ha/core/health/removed-while-it-waits", test_removed_while_it_waits);
    g_test_add_func("/ha/core/health/stays-off", test_stays_off);
    g_test_add_func("/ha/core/health/comes-back", test_comes_back);
    return g_test_run();
}
