#include "base/disk_stall.h"
#include "cluster.h"
#include "ha/core/crm/crm_priv.h"

enum { STEP_MS = 500 };

typedef struct {
    HaEnv env; /* first, for now_of() */
    int64_t now_ms;
    HaWorld *world;
    HaTiming timing;
    Crm crm;          /* of node2 */
    int64_t heard_ms; /* the last confirmed renewal of its lease */
} Fixture;

static HaTime
now_of(HaEnv *env)
{
    int64_t now_ms = ((Fixture *)env)->now_ms;

    return (HaTime){ now_ms, now_ms };
}

static void
set_master(Fixture *f, const char *node)
{
    g_free(f->world->status->master_node);
    f->world->status->master_node = g_strdup(node);
    f->crm.state = g_str_equal(node, f->env.node) ? CRM_MASTER : CRM_SLAVE;
}

static void
set_up(Fixture *f, gconstpointer data)
{
    *f = (Fixture){ .world = cluster_new(3, 1), .now_ms = 1000 };
    g_assert_true(ha_timing("fast", NULL, &f->timing, NULL));
    f->env = (HaEnv){ .node = "node2", .timing = &f->timing, .now = now_of };
    set_master(f, "node2");
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    ha_world_free(f->world);
}

/* @node cannot write for @duration_ms. Returns: when in that time node2 resigns; -1: it does not */
static int64_t
resigns_after(Fixture *f, const char *node, const char *cause, int64_t duration_ms)
{
    int64_t resigned_ms = -1;

    cluster_node(f->world, node)->cannot_write = g_strdup(cause);
    for (int64_t ms = 0; ms < duration_ms && resigned_ms < 0; ms += STEP_MS) {
        f->crm.lease.heard = now_of(&f->env);
        if (f->crm.state == CRM_MASTER && crm_must_resign(&f->crm, &f->env, f->world) != NULL) {
            resigned_ms = ms;
        }
        crm_note_stalls(&f->crm, &f->env, f->world);
        f->now_ms += STEP_MS;
    }
    g_clear_pointer(&cluster_node(f->world, node)->cannot_write, g_free);
    return resigned_ms;
}

static void
succeed_stalled_master(Fixture *f)
{
    set_master(f, "node1");
    resigns_after(f, "node1", DISK_STALL_TEXT, STEP_MS);
    set_master(f, "node2");
}

static void
test_first_stall(Fixture *f, gconstpointer data)
{
    g_assert_cmpint(resigns_after(f, "node3", "its disk is full", 60000), ==, -1);
    g_assert_cmpint(resigns_after(f, "node2", DISK_STALL_TEXT, 10000), ==, 0);
}

static void
test_repeated_stalls(Fixture *f, gconstpointer data)
{
    succeed_stalled_master(f);
    for (int i = 0; i < 10; i++) {
        g_assert_cmpint(resigns_after(f, "node2", DISK_STALL_TEXT, 20000), ==, -1);
        g_assert_cmpint(resigns_after(f, "node2", NULL, DISK_STALL_QUIET_MS / 2), ==, -1);
    }
    resigns_after(f, "node2", NULL, DISK_STALL_QUIET_MS / 2);
    g_assert_cmpint(resigns_after(f, "node2", DISK_STALL_TEXT, 10000), ==, 0);
}

static void
test_failed_disk(Fixture *f, gconstpointer data)
{
    succeed_stalled_master(f);
    g_assert_cmpint(resigns_after(f, "node2", "its disk is full", 10000), ==, 0);
    g_assert_cmpint(resigns_after(f, "node2", DISK_STALL_TEXT, 60000), ==, 30000);
}

static void
test_stuck(Fixture *f, gconstpointer data)
{
    crm_note_progress(&f->crm, &f->env, false);
    g_assert_cmpint(resigns_after(f, "node3", NULL, 60000), ==, 8000);
    crm_note_progress(&f->crm, &f->env, true);
    f->now_ms += (int64_t)DISK_STALL_QUIET_MS;
    crm_note_progress(&f->crm, &f->env, false);
    g_assert_cmpint(resigns_after(f, "node3", DISK_STALL_TEXT, 60000), ==, 30000);
}

/* Each write of a very slow disk shows as a stall of its own. */
static void
test_stuck_between_stalls(Fixture *f, gconstpointer data)
{
    crm_note_progress(&f->crm, &f->env, false);
    for (int i = 0; i < 4; i++) {
        g_assert_cmpint(resigns_after(f, "node3", DISK_STALL_TEXT, 4000), ==, -1);
        g_assert_cmpint(resigns_after(f, "node3", NULL, 3000), ==, -1);
    }
}

static void
test_stuck_backs_off(Fixture *f, gconstpointer data)
{
    for (int64_t limit_ms = 8000; limit_ms <= 64000; limit_ms *= 2) {
        crm_note_progress(&f->crm, &f->env, false);
        g_assert_cmpint(resigns_after(f, "node3", NULL, 100000), ==, limit_ms);
        crm_note_progress(&f->crm, &f->env, true);
    }
}

static void
test_grant_during_stall(Fixture *f, gconstpointer data)
{
    HaLeaseView *lease = g_new0(HaLeaseView, 1);

    *lease =
        (HaLeaseView){ .node = g_strdup("node2"), .boot = g_strdup(""), .state = HA_LEASE_HELD };
    g_hash_table_replace(f->world->leases, g_strdup(HA_MANAGER_LEASE), lease);
    set_master(f, "node1");
    cluster_node(f->world, "node2")->cannot_write = g_strdup(DISK_STALL_TEXT);
    g_assert_true(crm_stands_by(&f->crm, &f->env, f->world)); /* it has just resigned */
    f->crm.has_asked = true;
    g_assert_false(crm_stands_by(&f->crm, &f->env, f->world));
}

static void
test_stuck_on_slow_disk(Fixture *f, gconstpointer data)
{
    cluster_node(f->world, "node3")->readiness.commit_ms = 4000;
    crm_note_progress(&f->crm, &f->env, false);
    g_assert_cmpint(resigns_after(f, "node3", NULL, 60000), ==, 32000);
}

static const HaWorld *
read_world(HaEnv *env)
{
    return ((Fixture *)env)->world;
}

static HaOutcome
hold_lease(HaEnv *env, const char *name, HaLease *lease)
{
    int64_t heard_ms = ((Fixture *)env)->heard_ms;

    lease->generation = (HaGeneration){ 1, 1 };
    lease->heard = (HaTime){ heard_ms, heard_ms };
    return HA_DONE;
}

static HaOutcome
release_lease(HaEnv *env, const char *name, HaGeneration generation)
{
    return HA_DONE;
}

static HaOutcome
accept_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    return HA_DONE;
}

static void
ignore_event(HaEnv *env, const HaEvent *event)
{
}

/* The daemon renews the lease while a step takes longer than the lease lives. */
static void
test_long_step(Fixture *f, gconstpointer data)
{
    f->env.read = read_world;
    f->env.lease_hold = hold_lease;
    f->env.lease_release = release_lease;
    f->env.commit = accept_commit;
    f->env.emit = ignore_event;
    Crm *crm = crm_new(&f->env);

    f->heard_ms = f->now_ms;
    crm_step(crm, &f->env);
    g_assert_true(crm_is_master(crm));
    f->now_ms += 2L * f->timing.local_end_ms;
    f->heard_ms = f->now_ms - STEP_MS;
    crm_step(crm, &f->env);
    g_assert_true(crm_is_master(crm));
    f->now_ms += f->timing.local_end_ms;
    crm_step(crm, &f->env);
    g_assert_false(crm_is_master(crm));
    crm_free(crm);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add("/ha/core/resign/first-stall", Fixture, NULL, set_up, test_first_stall, tear_down);
    g_test_add("/ha/core/resign/repeated-stalls", Fixture, NULL, set_up, test_repeated_stalls,
               tear_down);
    g_test_add("/ha/core/resign/failed-disk", Fixture, NULL, set_up, test_failed_disk, tear_down);
    g_test_add("/ha/core/resign/stuck", Fixture, NULL, set_up, test_stuck, tear_down);
    g_test_add("/ha/core/resign/stuck-between-stalls", Fixture, NULL, set_up,
               test_stuck_between_stalls, tear_down);
    g_test_add("/ha/core/resign/stuck-backs-off", Fixture, NULL, set_up, test_stuck_backs_off,
               tear_down);
    g_test_add("/ha/core/resign/grant-during-stall", Fixture, NULL, set_up, test_grant_during_stall,
               tear_down);
    g_test_add("/ha/core/resign/stuck-on-slow-disk", Fixture, NULL, set_up, test_stuck_on_slow_disk,
               tear_down);
    g_test_add("/ha/core/resign/long-step", Fixture, NULL, set_up, test_long_step, tear_down);
    return g_test_run();
}
