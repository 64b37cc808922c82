#include "cluster.h"
#include "ha/core/crm/crm_invariants.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/lrm/lrm_invariants.h"
#include "ha/core/lrm/lrm_priv.h"

/* Each check finds the state that it is for, and a damaged snapshot fails none. */

/* Sets @place to @value, expects @check to return a text with @words, and restores it. */
#define ASSERT_FINDS(check, place, value, words)                                                   \
    do {                                                                                           \
        typeof(place) saved = (place);                                                             \
        g_assert_cmpstr((check), ==, NULL);                                                        \
        (place) = (value);                                                                         \
        assert_contains((check), (words));                                                         \
        (place) = saved;                                                                           \
    } while (0)

static void
assert_contains(const char *violation, const char *words)
{
    g_test_message("expected '%s', found '%s'", words, violation != NULL ? violation : "");
    g_assert_true(violation != NULL && strstr(violation, words) != NULL);
}

typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    HaWorld *world;
    Crm *crm;
    Lrm *lrm;
} Fixture;

static HaTime
env_now(HaEnv *env)
{
    return (HaTime){ 1000, 1000 };
}

static const HaWorld *
env_read(HaEnv *env)
{
    return ((Fixture *)env)->world;
}

static HaOutcome
env_lease_hold(HaEnv *env, const char *name, HaLease *lease)
{
    lease->generation = (HaGeneration){ 2, 7 };
    lease->heard = env_now(env);
    return HA_DONE;
}

static HaOutcome
env_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    return HA_PENDING;
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
}

/* node2 is fenced, and its vm:101 and vm:104 wait for their recovery. */
static void
set_up(Fixture *f, gconstpointer data)
{
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node1",
                      .timing = &f->timing,
                      .checks_all = true,
                      .now = env_now,
                      .read = env_read,
                      .lease_hold = env_lease_hold,
                      .commit = env_commit,
                      .emit = env_emit };
    f->world = cluster_new(3, 6);
    f->crm = crm_new(&f->env);
    f->lrm = lrm_new(&f->env, NULL);

    HaLeaseView *lease = g_hash_table_lookup(f->world->leases, "ha_agent_node2_lock");
    lease->state = HA_LEASE_FENCED;
    lease->generation.sequence++;
    cluster_node(f->world, "node2")->online = false;
    g_hash_table_insert(f->world->status->nodes, g_strdup("node2"),
                        GINT_TO_POINTER(HA_NODE_UNKNOWN));
    cluster_service(f->world, "vm:101")->state = HA_STATE_RECOVERY;
    cluster_service(f->world, "vm:104")->state = HA_STATE_RECOVERY;
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    lrm_free(f->lrm);
    crm_free(f->crm);
    ha_world_free(f->world);
}

static void
test_crm(Fixture *f, gconstpointer data)
{
    Crm *crm = f->crm;

    ASSERT_FINDS(crm_find_violation(crm), crm->status, f->world->status, "exactly while it is");
    ASSERT_FINDS(crm_find_violation(crm), crm->commit_pending, true, "held back");
    ASSERT_FINDS(crm_find_violation(crm), crm->next, f->world->status, "next status");
    ASSERT_FINDS(crm_find_violation(crm), crm->left, true, "without a request");
    crm_step(crm, &f->env);
    g_assert_true(crm_is_master(crm) && crm->commit_pending);
    ASSERT_FINDS(crm_find_violation(crm), crm->has_lease, false, "has no lease");
    ASSERT_FINDS(crm_find_violation(crm), crm->status, NULL, "exactly while it is");
    ASSERT_FINDS(crm_find_violation(crm), crm->next, NULL, "next status");
    ASSERT_FINDS(crm_find_violation(crm), crm->events, NULL, "held back");
}

static HaChange *
find_change(const HaRound *round, HaChangeKind kind)
{
    for (guint i = 0; i < round->commit->changes->len; i++) {
        HaChange *change = round->commit->changes->pdata[i];

        if (change->kind == kind) {
            return change;
        }
    }
    g_assert_not_reached();
}

static void
test_round(Fixture *f, gconstpointer data)
{
    HaRound round;

    f->crm->lease.generation = (HaGeneration){ 2, 7 };
    round_begin(&round, f->crm, &f->env, f->world, f->world->status);
    round_run(&round);

    HaService *first = ha_status_service(round.status, "vm:101");
    HaService *second = ha_status_service(round.status, "vm:104");
    HaService *untouched = ha_status_service(round.status, "vm:100");
    ASSERT_FINDS(round_find_violation(&round), untouched->state, HA_STATE_ERROR, "without a uid");
    ASSERT_FINDS(round_find_violation(&round), second->uid, first->uid, "the same uid");

    HaChange *recovery = find_change(&round, HA_CHANGE_RECOVER);
    HaLeaseView *lease = g_hash_table_lookup(f->world->leases, "ha_agent_node2_lock");
    HaRun *run = cluster_config(f->world, recovery->sid)->run;
    ASSERT_FINDS(round_find_violation(&round), lease->state, HA_LEASE_HELD, "not proven dead");
    ASSERT_FINDS(round_find_violation(&round), run->guard, (HaGeneration){ 0 }, "not proven dead");
    ASSERT_FINDS(round_find_violation(&round), recovery->fenced, false, "not conditional");
    ASSERT_FINDS(round_find_violation(&round), recovery->node, NULL, "not conditional");
    ASSERT_FINDS(round_find_violation(&round), recovery->generation.sequence, 1, "not conditional");

    HaOff *off = g_new0(HaOff, 1);
    off->state = HA_OFF_FAILED;
    g_hash_table_insert(f->world->offs, g_strdup(find_change(&round, HA_CHANGE_GIVE)->node), off);
    ASSERT_FINDS(round_find_violation(&round), off->state, HA_OFF_RUNNING, "power");
    round_end(&round);
}

/* A person may write any uid into manager_status. */
static void
test_foreign_uids(Fixture *f, gconstpointer data)
{
    static const char *const uids[] = { NULL, "2.7-1", "2.7-1", "" };

    for (size_t i = 0; i < G_N_ELEMENTS(uids); i++) {
        g_autofree char *sid = g_strdup_printf("vm:%zu", 100 + i);
        HaService *service = cluster_service(f->world, sid);

        g_free(service->uid);
        service->uid = g_strdup(uids[i]);
    }
    crm_step(f->crm, &f->env);
    g_assert_cmpint(ha_status_service(f->crm->next, "vm:101")->state, ==, HA_STATE_STARTED);
}

static void
test_lrm_cheap(Fixture *f, gconstpointer data)
{
    Lrm *lrm = f->lrm;

    lrm->status_commit = lrm->commits = 1;
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->has_lease, true, "about the lease");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->closing, true, "about the lease");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->lease.doomed, true, "about the lease");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->left, true, "exits");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->mode, HA_MODE_RESTART, "announces");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->mode, HA_MODE_SHUTDOWN, "announces");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->resume_commit, 2, "never sent");
    ASSERT_FINDS(lrm_find_violation(lrm, false), lrm->records_commit, 1, "the same id");
}

static void
test_lrm_workers(Fixture *f, gconstpointer data)
{
    Lrm *lrm = f->lrm;
    Worker *start = lrm_queue(lrm, cluster_service(f->world, "vm:100"), "1.1-1", HA_STATE_STARTED);
    Worker *stop = lrm_queue(lrm, cluster_service(f->world, "vm:103"), NULL, HA_STATE_REQUEST_STOP);
    uint64_t *gate_job = g_new(uint64_t, 1);

    lrm->jobs = 3;
    stop->job_id = 1;
    *gate_job = 2;
    g_hash_table_insert(lrm->gate_jobs, g_strdup("vm:106"), gate_job);
    ASSERT_FINDS(lrm_find_violation(lrm, true), stop->sid, start->sid, "two workers");
    ASSERT_FINDS(lrm_find_violation(lrm, true), start->uid, NULL, "master's request");
    ASSERT_FINDS(lrm_find_violation(lrm, true), start->job_id, 3, "without a lease");
    ASSERT_FINDS(lrm_find_violation(lrm, true), stop->job_id, 4, "never submitted");
    ASSERT_FINDS(lrm_find_violation(lrm, true), *gate_job, 1, "the same id");

    stop->job_id = 4;
    g_assert_null(lrm_find_violation(lrm, false));
}

static void
test_step_aborts(Fixture *f, gconstpointer data)
{
    if (g_test_subprocess()) {
        f->crm->left = f->lrm->left = true;
        if (data != NULL) {
            lrm_step(f->lrm, &f->env);
        } else {
            crm_step(f->crm, &f->env);
        }
        return;
    }
    g_test_trap_subprocess(NULL, 0, 0);
    g_test_trap_assert_failed();
    g_test_trap_assert_stderr("*exits without a request*");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add("/ha/invariants/crm", Fixture, NULL, set_up, test_crm, tear_down);
    g_test_add("/ha/invariants/round", Fixture, NULL, set_up, test_round, tear_down);
    g_test_add("/ha/invariants/foreign-uids", Fixture, NULL, set_up, test_foreign_uids, tear_down);
    g_test_add("/ha/invariants/lrm-cheap", Fixture, NULL, set_up, test_lrm_cheap, tear_down);
    g_test_add("/ha/invariants/lrm-workers", Fixture, NULL, set_up, test_lrm_workers, tear_down);
    g_test_add("/ha/invariants/crm-aborts", Fixture, NULL, set_up, test_step_aborts, tear_down);
    g_test_add("/ha/invariants/lrm-aborts", Fixture, "lrm", set_up, test_step_aborts, tear_down);
    return g_test_run();
}
