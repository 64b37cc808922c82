#include <string.h>
#include "cluster.h"
#include "ha/core/crm/crm_memory.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/lrm/lrm_priv.h"
#include "ha/core/model/snapshot.h"

/* G5 to G8. vm:100 runs on node1 and writes branch 7. Its replica on node3 has a later position
 * than that on node2, but an earlier time. vm:101 runs on node2. */

enum { VERSION = 42 };

typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    HaWorld *world;
    HaConfig *config;
    DataHistory *history;
    Crm *crm;
    HaLocal local;
    int64_t now_ms;
    int jobs;
    int64_t copy_s; /* of the replica that was used, as the timeline derives it */
} Fixture;

static HaTime
env_now(HaEnv *env)
{
    return (HaTime){ ((Fixture *)env)->now_ms, ((Fixture *)env)->now_ms };
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
    g_test_message("%s", ha_event_name(event));
}

static HaOutcome
env_lease(HaEnv *env, const char *name, HaLease *lease)
{
    g_assert_false(ha_world_online(((Fixture *)env)->world, "node1"));
    return HA_DONE;
}

static HaOutcome
env_submit(HaEnv *env, const HaJob *job, int *rc)
{
    ((Fixture *)env)->jobs++;
    return HA_PENDING;
}

static void
set_text(char **text, const char *value)
{
    g_free(*text);
    *text = g_strdup(value);
}

static HaOutcome
env_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    Fixture *f = (Fixture *)env;

    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        if (change->kind == HA_CHANGE_RECOVER) {
            set_text(&f->config->node, change->to);
            set_text(&f->config->disks.fault, NULL);
            ha_run_free(g_steal_pointer(&f->config->run));
        }
        if (change->approves || change->kind == HA_CHANGE_SHUTDOWN) {
            g_assert_cmpuint(change->history_version, ==, VERSION);
            ha_disks_record(f->history, change);
            ha_disks_apply(f->config, f->history, VERSION, NULL);
        }
    }
    return HA_DONE;
}

static void
publish(Fixture *f, const char *node, DataPosition position, int64_t time_s)
{
    ha_copies_add(f->config->copies, node, time_s, 60);
    ha_copies_place(f->config->copies, node, position);
    ha_disks_apply(f->config, f->history, VERSION, NULL);
}

static void
set_up(Fixture *f, gconstpointer data)
{
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node2",
                      .timing = &f->timing,
                      .now = env_now,
                      .emit = env_emit,
                      .lease_hold = env_lease,
                      .commit = env_commit,
                      .submit = env_submit };
    f->now_ms = 1000;
    f->crm = crm_new(&f->env);
    f->world = cluster_new(3, 2);
    f->world->wall_s = 1000;
    f->world->local = &f->local;
    f->local.running = g_hash_table_new(g_str_hash, g_str_equal);
    f->local.busy = g_hash_table_new(g_str_hash, g_str_equal);
    f->history = data_history_parse("{\"branches\":[{\"id\":7}],\"owner\":\"node1\"}");
    f->config = cluster_config(f->world, "vm:100");
    f->config->copies = ha_copies_new();
    f->config->disks.replicated = true;
    f->config->disks.publishers = g_strsplit("node2 node3", " ", -1);
    publish(f, "node2", (DataPosition){ 7, 1, 0, DATA_POINT }, 960);
    publish(f, "node3", (DataPosition){ 7, 2, 0, DATA_POINT }, 950);
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    crm_free(f->crm);
    ha_world_free(f->world);
    data_history_free(f->history);
    g_hash_table_unref(f->local.running);
    g_hash_table_unref(f->local.busy);
}

static HaService *
service(Fixture *f)
{
    return cluster_service(f->world, "vm:100");
}

static HaLrmStatus *
lrm_of(Fixture *f, const char *node)
{
    if (!g_hash_table_contains(f->world->lrm, node)) {
        g_hash_table_insert(f->world->lrm, g_strdup(node), ha_lrm_status_new());
    }
    return g_hash_table_lookup(f->world->lrm, node);
}

static void
report(Fixture *f, int rc)
{
    ha_lrm_status_set(lrm_of(f, service(f)->node), service(f)->uid, "vm:100", service(f)->state, rc,
                      NULL);
}

static void
lose_node1(Fixture *f)
{
    HaLeaseView *lease = g_hash_table_lookup(f->world->leases, "ha_agent_node1_lock");

    cluster_node(f->world, "node1")->online = false;
    lease->state = HA_LEASE_FENCED;
    lease->generation.sequence++;
}

static void
fault(Fixture *f)
{
    ha_run_free(g_steal_pointer(&f->config->run));
    ha_disks_apply(f->config, f->history, VERSION, "its disks are not usable");
}

static void
pass(Fixture *f, int64_t seconds)
{
    f->now_ms += seconds * 1000;
    f->world->wall_s += seconds;
}

static void
note_used_copy(Fixture *f, const HaEvent *event)
{
    if (ha_event_kind(event) == HA_EVENT_COPY_USED) {
        g_autofree char *text = ha_event_json(event, 0, "");
        g_autoptr(JsonObject) fields = q_json_parse_object(text, -1, NULL);

        f->copy_s =
            f->world->wall_s - q_json_int(fields, "seconds", 0) - q_json_int(fields, "waited", 0);
    }
}

/* Runs a round as a replay would: from the texts of the snapshot and of the CRM's memory. */
static void
expect(Fixture *f, const char *state, const char *node)
{
    g_autofree char *snapshot = ha_snapshot_text(f->world);
    g_autoptr(JsonObject) rows = q_json_parse_object(snapshot, -1, NULL);
    g_autoptr(HaWorld) world = ha_snapshot_world(rows, NULL);
    HaRound round;

    round_begin(&round, f->crm, &f->env, world, world->status);
    round_run(&round);
    env_commit(&f->env, round.commit, NULL);
    for (guint i = 0; i < round.events->len; i++) {
        g_assert_cmpint(ha_event_kind(round.events->pdata[i]), !=, HA_EVENT_ROUND_ENDLESS);
        note_used_copy(f, round.events->pdata[i]);
    }
    ha_status_free(f->world->status);
    f->world->status = ha_status_copy(round.status);
    round_end(&round);
    g_ptr_array_set_size(f->world->commands, 0);
    g_autofree char *text = crm_memory_text(f->crm);
    g_autoptr(JsonObject) memory = q_json_parse_object(text, -1, NULL);
    crm_free(f->crm);
    f->crm = crm_memory_restore(memory, &f->env, f->world);
    g_assert_cmpstr(service(f)->loss == HA_LOSS_HELD ? "held" : ha_state_name(service(f)->state),
                    ==, state);
    g_assert_cmpstr(service(f)->node, ==, node);
}

static void
accept_loss(Fixture *f)
{
    g_ptr_array_add(f->world->commands, g_strdup("accept-loss vm:100"));
}

/* what-if, explain and admission agree on the loss of node1. */
static void
expect_prediction(Fixture *f, const char *node, int64_t loss_s, bool held)
{
    HaQuestion question = { .fail = (const char *const[]){ "node1", NULL } };
    g_autoptr(JsonObject) plan = ha_what_if(f->world, &f->timing, &question, NULL);
    g_autoptr(JsonObject) why =
        ha_explain(f->world, &f->timing, "vm:100", &(HaExplainFacts){ .node = "node2" }, NULL);
    g_autoptr(JsonObject) admission = ha_admission(f->world, &f->timing);
    JsonObject *rows[] = { why, json_array_get_object_element(
                                    q_json_array(plan, held ? "unplaced" : "moves"), 0) };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_assert_cmpstr(q_json_string(rows[i], "replica", NULL), ==, node);
        g_assert_cmpint(q_json_int(rows[i], "loss", -1), ==, loss_s);
    }
    g_assert_cmpint(strstr(q_json_string(admission, "summary", ""), "VM 100") != NULL, ==, held);
}

/* ------------------------------------------------------------------ the newest copy (G5) */

static void
damage_node3(Fixture *f)
{
    ((HaCopy *)g_hash_table_lookup(f->config->copies, "node3"))->damaged = true;
    ha_disks_apply(f->config, f->history, VERSION, NULL);
}

/* The priority, the load, the time and max-loss would all choose node3. */
static void
test_intact_among_equals(Fixture *f, gconstpointer position)
{
    f->world->rules_text = g_strdup("node-affinity: a\n\tresources vm:100\n\tnodes node3:9\n");
    f->config->failback = false;
    publish(f, "node2", data_position_parse(position), 100);
    publish(f, "node3", data_position_parse(position), 990);
    damage_node3(f);
    lose_node1(f);
    expect(f, "started", "node2");
}

/* @in_sync: (nullable) */
static void
test_intact_within_max_loss(Fixture *f, gconstpointer in_sync)
{
    ha_copies_sync(f->config->copies, "node3", in_sync != NULL ? 5 : 0, NULL);
    damage_node3(f);
    expect_prediction(f, "node2", 40, false);
    lose_node1(f);
    expect(f, "started", "node2");
}

static void
test_damaged_but_newer(Fixture *f, gconstpointer data)
{
    publish(f, "node2", (DataPosition){ 7, 1, 0, DATA_POINT }, 900); /* beyond max-loss */
    damage_node3(f);
    g_autoptr(JsonObject) admission = ha_admission(f->world, &f->timing);
    g_assert_cmpstr(q_json_string(admission, "summary", ""), ==,
                    "VM 100 might not restart if node1 fails: its replica on node 'node3' has "
                    "failed its verification");
    lose_node1(f);
    expect(f, "started", "node3");
}

/* @rules: (nullable) */
static void
test_newest(Fixture *f, gconstpointer rules)
{
    f->world->rules_text = g_strdup(rules);
    cluster_node(f->world, "node3")->link_flaps = true;
    lose_node1(f);
    expect(f, "started", "node3");
    if (rules != NULL && strstr(rules, "positive") != NULL) {
        g_assert_cmpstr(cluster_service(f->world, "vm:101")->target, ==, "node3");
    }
    g_assert_cmpstr(f->history->approved_node, ==, "node3");
    g_assert_cmpuint(f->history->approved.count, ==, 2);
    g_assert_cmpstrv(f->history->considered, f->config->disks.publishers);
}

static void
test_without_position(Fixture *f, gconstpointer data)
{
    publish(f, "node2", (DataPosition){ 0 }, 945);
    expect_prediction(f, "node3", 50, false);
    publish(f, "node2", (DataPosition){ 0 }, 960);
    lose_node1(f);
    expect(f, "started", "node2");
    g_assert_cmpstr(f->history->approved_node, ==, "node2");
}

static void
test_max_loss_takes_no_older_copy(Fixture *f, gconstpointer data)
{
    f->config->max_loss_s = 45;
    expect_prediction(f, "node3", 50, true);
    lose_node1(f);
    expect(f, "held", "node1");
    accept_loss(f);
    expect(f, "started", "node3");
}

static void
test_current(Fixture *f, gconstpointer data)
{
    f->config->max_loss_s = HA_LOSS_ZERO;
    publish(f, "node2", data_position_final(7), 100);
    expect_prediction(f, "node2", 0, false);
    data_history_set_owner(f->history, "node3"); /* node1 may have written without a branch */
    ha_disks_apply(f->config, f->history, VERSION, NULL);
    expect_prediction(f, "node2", 900, true);
    fault(f);
    expect(f, "started", "node2");
}

static void
test_loss_of_abandoned_branch(Fixture *f, gconstpointer data)
{
    DataPosition base = { 7, 2, 0, DATA_POINT };

    for (int i = 0; i < 2; i++) {
        int64_t branch = data_history_reserve(f->history, base, NULL, 0).branch;

        data_history_activate(f->history, branch, "node1", "boot");
    }
    publish(f, "node3", data_position_final(8), 999);
    expect_prediction(f, "node3", -1, true);
}

static void
test_maintenance(Fixture *f, gconstpointer data)
{
    g_hash_table_add(f->world->status->requests, g_strdup("node3"));
    lrm_of(f, "node3")->mode = HA_MODE_MAINTENANCE;
    expect_prediction(f, "node3", 50, false);
    lose_node1(f);
    expect(f, "started", "node3");
    report(f, HA_RC_OK);
    expect(f, "migrate", "node3");
}

static void
test_passing_obstacle(Fixture *f, gconstpointer ends)
{
    lrm_of(f, "node3")->mode = HA_MODE_RESTART;
    lose_node1(f);
    expect(f, "recovery", "node1");
    pass(f, HA_COPY_WAIT_S - 1);
    expect(f, "recovery", "node1");
    lrm_of(f, "node3")->mode = ends != NULL ? HA_MODE_ACTIVE : HA_MODE_RESTART;
    pass(f, 1);
    expect(f, "started", ends != NULL ? "node3" : "node2");
}

static void
test_unreported(Fixture *f, gconstpointer in_sync)
{
    g_hash_table_remove(f->config->copies, "node3");
    f->config->disks.unreported = g_strsplit("node3", " ", -1);
    f->config->disks.unconfirmed_sync = g_strdup(in_sync);
    lose_node1(f);
    expect(f, "recovery", "node1");
    pass(f, HA_COPY_WAIT_S);
    expect(f, in_sync != NULL ? "held" : "started", in_sync != NULL ? "node1" : "node2");
}

static void
test_in_sync_needs_consent(Fixture *f, gconstpointer data)
{
    ha_copies_sync(f->config->copies, "node2", 5, NULL);
    expect_prediction(f, "node2", 0, false);
    f->world->rules_text =
        g_strdup("node-affinity: a\n\tresources vm:100\n\tnodes node1,node3\n\tstrict 1\n");
    expect_prediction(f, "node3", 50, true);
    lose_node1(f);
    expect(f, "held", "node1");
    accept_loss(f);
    expect(f, "started", "node3");
}

/* ------------------------------------------------------------------ the VM's own disks (G6, G8) */

static void
test_lost_disks(Fixture *f, gconstpointer return_late)
{
    fault(f);
    expect(f, "recovery", "node1");
    pass(f, HA_COPY_WAIT_S);
    if (return_late != NULL) {
        set_text(&f->config->disks.fault, NULL);
    }
    expect(f, "started", return_late != NULL ? "node1" : "node3");
    g_assert_cmpstr(f->history->approved_node, ==, return_late != NULL ? NULL : "node3");
}

/* The VM has gone back from branch 7, of which both replicas are, to the disks before it. */
static void
test_abandoned(Fixture *f, gconstpointer data)
{
    data_history_free(f->history);
    f->history = data_history_parse("{\"branches\":[{\"id\":5},{\"id\":7,\"from\":\"5.1.0.p\"},"
                                    "{\"id\":9,\"from\":\"5.1.0.w\"}],\"owner\":\"node1\"}");
    ha_disks_apply(f->config, f->history, VERSION, NULL);
    lose_node1(f);
    expect(f, "held", "node1");
    f->config->max_loss_s = HA_LOSS_UNLIMITED;
    expect(f, "started", "node3");
}

static void
test_restored_image(Fixture *f, gconstpointer data)
{
    publish(f, "node1", (DataPosition){ 7, 1, 0, DATA_WRITER }, 999);
    fault(f);
    expect(f, "started", "node3");
}

static void
test_stopped(Fixture *f, gconstpointer data)
{
    f->config->state = HA_REQUEST_STOPPED;
    service(f)->state = HA_STATE_STOPPED;
    publish(f, "node1", (DataPosition){ 7, 3, 0, DATA_POINT }, 990);
    fault(f);
    expect(f, "stopped", "node1");
    publish(f, "node2", data_position_final(7), 995);
    set_text(&f->config->lock, "rollback");
    expect(f, "stopped", "node1");
    set_text(&f->config->lock, NULL);
    expect(f, "request_stop", "node2");
}

static void
test_stopped_without_disks(Fixture *f, gconstpointer data)
{
    f->config->state = HA_REQUEST_STOPPED;
    service(f)->state = HA_STATE_STOPPED;
    fault(f);
    expect(f, "stopped", "node1");
    publish(f, "node2", data_position_final(7), 995);
    expect(f, "stopped", "node1"); /* an administrator may be converting the image */
    f->config->state = HA_REQUEST_STARTED;
    expect(f, "started", "node2");
}

static void
test_replaced(Fixture *f, gconstpointer accepts_loss)
{
    publish(f, "node2", data_position_final(7), 995);
    f->history->replaced = true;
    fault(f);
    expect(f, "held", "node1");
    g_autoptr(JsonObject) why =
        ha_explain(f->world, &f->timing, "vm:100", &(HaExplainFacts){ .node = "node2" }, NULL);
    g_autofree char *text = q_json_object_text(why, Q_JSON_COMPACT);
    g_assert_nonnull(strstr(text, "pvesr accept-copy 100"));
    if (accepts_loss != NULL) {
        accept_loss(f);
    } else {
        f->config->disks.replaced = false;
        set_text(&f->config->disks.fault, NULL);
    }
    expect(f, "started", accepts_loss != NULL ? "node2" : "node1");
}

static void
test_replaced_on_lost_node(Fixture *f, gconstpointer data)
{
    f->config->state = HA_REQUEST_STOPPED;
    service(f)->state = HA_STATE_STOPPED;
    ha_run_free(g_steal_pointer(&f->config->run));
    f->history->replaced = true;
    publish(f, "node2", data_position_final(7), 995);
    lose_node1(f);
    expect(f, "held", "node1");
}

/* The replica on node3 is of 950, and max-loss is 60 s. */
static void
test_end_of_loss(Fixture *f, gconstpointer data)
{
    static const struct {
        PresenceEnd writer;
        int64_t now_s, loss_s;
    } cases[] = {
        { { 0 }, 90000, 89050 },
        { { 960 }, 90000, 18 },
        { { 960 }, 963, 13 },
        { { 2000 }, 90000, 1058 },
        { { 2000 }, 5, 1058 },               /* no battery in the clocks */
        { { 700, 3600, 600 }, 90000, 3358 }, /* set back after the capture */
        { { 1000, 30, 960 }, 90000, 88 },
        { { 960, 3600, 600 }, 90000, 18 }, /* set back before it */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        HaDisksQuery query = { .config = f->config, .now_s = cases[i].now_s, .lapse_s = 8 };

        g_test_message("case %zu", i);
        f->config->disks.writer = cases[i].writer;
        g_assert_cmpint(ha_disks_loss_end_s(&query, "node3") - 950, ==, cases[i].loss_s);
    }
}

static void
test_blackout(Fixture *f, gconstpointer is_unguarded)
{
    g_autoptr(Presence) presence = presence_new("", 900);
    g_autoptr(GPtrArray) reports = g_ptr_array_new();

    presence_note(presence, (const char *const[]){ f->config->run->boot, NULL }, 960, 0);
    presence_resume(presence);
    g_ptr_array_add(reports, presence);
    if (is_unguarded != NULL) {
        f->config->run->guard = (HaGeneration){ 0 };
        f->config->run->stated_dead = true;
    }
    pass(f, 86400);
    lose_node1(f);
    ha_disks_find_last_write(f->config, f->history, cluster_node(f->world, "node1"), reports);
    expect(f, is_unguarded != NULL ? "held" : "started", is_unguarded != NULL ? "node1" : "node3");
    g_assert_cmpint(f->copy_s, ==, is_unguarded != NULL ? 0 : 950);
}

static void
test_moved_by_hand(Fixture *f, gconstpointer data)
{
    f->config->max_loss_s = 5;
    lose_node1(f);
    expect(f, "held", "node1");
    set_text(&f->config->node, "node3");
    ha_disks_apply(f->config, f->history, VERSION, "its disks are an old replica");
    expect(f, "held", "node1");
    accept_loss(f);
    expect(f, "started", "node3");
    g_assert_cmpstr(f->history->approved_node, ==, "node3");
}

static void
test_lost_storage(Fixture *f, gconstpointer data)
{
    f->config->unfit = g_strsplit("node1", " ", -1);
    f->config->leaves = g_strdupv(f->config->unfit);
    f->config->max_loss_s = HA_LOSS_ZERO;
    set_text(&f->config->disks.fault, "its storage is lost");
    expect(f, "started", "node1");
    ha_copies_sync(f->config->copies, "node2", 5, NULL);
    expect(f, "request_stop", "node1");
    report(f, HA_RC_OK);
    expect(f, "started", "node1"); /* its run record is not cleared yet */
    ha_run_free(g_steal_pointer(&f->config->run));
    expect(f, "started", "node2");
}

static void
test_failed_starts(Fixture *f, gconstpointer in_sync)
{
    f->config->max_relocate = 1;
    ha_copies_sync(f->config->copies, "node2", in_sync != NULL, NULL);
    ha_run_free(g_steal_pointer(&f->config->run));
    report(f, HA_RC_ERROR);
    expect(f, "migrate", "node1");
    report(f, HA_RC_ERROR);
    expect(f, "started", in_sync != NULL ? "node2" : "node1");
}

static Lrm *
start_lrm(Fixture *f, const char *node, bool goes_down)
{
    f->env.node = node;
    Lrm *lrm = lrm_new(&f->env, NULL);

    lrm->has_lease = lrm->kept = lrm->counts = true;
    lrm->view = ha_status_copy(f->world->status);
    lrm->shutdown_requested = goes_down;
    lrm->shutdown = HA_SHUTDOWN_POWEROFF;
    lrm->told_to_leave = env_now(&f->env);
    lrm->mode = lrm_of(f, node)->mode = goes_down ? HA_MODE_SHUTDOWN : HA_MODE_ACTIVE;
    lrm_of(f, node)->host_goes_down = goes_down;
    return lrm;
}

static void
test_lrm_does_not_start(Fixture *f, gconstpointer data)
{
    Lrm *lrm = start_lrm(f, "node1", false);

    fault(f);
    lrm_queue_services(lrm, &f->env, f->world);
    g_assert_true(lrm_run_workers(lrm, &f->env, f->world));
    ha_status_service(lrm->view, "vm:100")->state = HA_STATE_RECOVERY;
    g_assert_false(lrm_run_workers(lrm, &f->env, f->world));
    g_assert_cmpint(f->jobs, ==, 0);
    g_assert_cmpuint(g_hash_table_size(lrm->status->results), ==, 0);
    lrm_free(lrm);
}

/* ------------------------------------------------------------------ shutdowns (G7) */

static void
test_shutdown(Fixture *f, gconstpointer data)
{
    Lrm *lrm = start_lrm(f, "node1", true);

    g_hash_table_add(f->local.running, f->config->sid);
    lrm_queue_stops(lrm, &f->env);
    lrm_run_workers(lrm, &f->env, f->world);
    g_assert_cmpint(f->jobs, ==, 0);
    lrm_mark_shutdown(lrm, &f->env, f->world);
    lrm_run_workers(lrm, &f->env, f->world);
    g_assert_cmpint(f->jobs, ==, 1);
    lrm_free(lrm);

    f->env.node = "node2";
    f->config->max_loss_s = HA_LOSS_UNLIMITED;
    lose_node1(f);
    expect(f, "held", "node1");
    publish(f, "node2", data_position_final(7), 1000);
    expect(f, "started", "node2");
}

static bool
flag_after(Fixture *f, const char *node, bool goes_down)
{
    Lrm *lrm = start_lrm(f, node, goes_down);

    lrm_mark_shutdown(lrm, &f->env, f->world);
    lrm_free(lrm);
    return f->history->shutdown;
}

static void
test_end_of_quorum(Fixture *f, gconstpointer data)
{
    g_assert_false(flag_after(f, "node3", true));
    g_assert_true(flag_after(f, "node2", true));
    g_assert_true(flag_after(f, "node1", false));
    g_assert_true(flag_after(f, "node2", false));
    g_assert_false(flag_after(f, "node1", false));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, func, data)                                                                      \
    g_test_add("/ha/core/disks/" name, Fixture, data, set_up, func, tear_down)
    ADD("newest", test_newest, NULL);
    ADD("priority", test_newest, "node-affinity: a\n\tresources vm:100\n\tnodes node2:9\n");
    ADD("together", test_newest,
        "resource-affinity: a\n\tresources vm:100,vm:101\n\taffinity positive\n");
    ADD("intact-among-current", test_intact_among_equals, "7.0.0.f");
    ADD("intact-among-older", test_intact_among_equals, "7.2.0.p");
    ADD("intact-within-max-loss", test_intact_within_max_loss, NULL);
    ADD("intact-before-in-sync", test_intact_within_max_loss, "in sync");
    ADD("damaged-but-newer", test_damaged_but_newer, NULL);
    ADD("without-position", test_without_position, NULL);
    ADD("max-loss", test_max_loss_takes_no_older_copy, NULL);
    ADD("current", test_current, NULL);
    ADD("loss-of-abandoned-branch", test_loss_of_abandoned_branch, NULL);
    ADD("maintenance", test_maintenance, NULL);
    ADD("obstacle-ends", test_passing_obstacle, "ends");
    ADD("obstacle-lasts", test_passing_obstacle, NULL);
    ADD("unreported", test_unreported, NULL);
    ADD("unreported-in-sync", test_unreported, "node3");
    ADD("in-sync-needs-consent", test_in_sync_needs_consent, NULL);
    ADD("lost-disks", test_lost_disks, NULL);
    ADD("late-disks", test_lost_disks, "late");
    ADD("abandoned", test_abandoned, NULL);
    ADD("restored-image", test_restored_image, NULL);
    ADD("stopped", test_stopped, NULL);
    ADD("stopped-without-disks", test_stopped_without_disks, NULL);
    ADD("replaced", test_replaced, NULL);
    ADD("replaced-accept-loss", test_replaced, "accept-loss");
    ADD("replaced-on-lost-node", test_replaced_on_lost_node, NULL);
    ADD("end-of-loss", test_end_of_loss, NULL);
    ADD("blackout", test_blackout, NULL);
    ADD("blackout-unguarded", test_blackout, "unguarded");
    ADD("moved-by-hand", test_moved_by_hand, NULL);
    ADD("lost-storage", test_lost_storage, NULL);
    ADD("failed-starts", test_failed_starts, NULL);
    ADD("failed-starts-in-sync", test_failed_starts, "in sync");
    ADD("lrm-does-not-start", test_lrm_does_not_start, NULL);
    ADD("shutdown", test_shutdown, NULL);
    ADD("end-of-quorum", test_end_of_quorum, NULL);
    return g_test_run();
}
