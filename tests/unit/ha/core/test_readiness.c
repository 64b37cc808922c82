#include <string.h>
#include "cluster.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/admission_statements.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/trial.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/model/copies.h"
#include "ha/core/model/order.h"

/* Each fact that a failover depends on, in all three predictions. vm:100 runs on node1. */

static HaTiming timing;

#define assert_has(text, part)                                                                     \
    g_assert_cmpstr(strstr((text), (part)) != NULL ? (part) : (text), ==, (part))

static const HaReports healthy = {
    .cfsd = { "{\"commit_ms\":2}" },
    .crm = { "{}" },
    .lrm = { "{}" },
    .statistics = { "{}" },
};

static void
report(HaWorld *world, const char *node, const HaReports *reports)
{
    ha_readiness_clear(&cluster_node(world, node)->readiness);
    cluster_node(world, node)->readiness = ha_readiness_judge(reports);
}

static void
report_cfsd(HaWorld *world, const char *node, const char *text)
{
    HaReports reports = healthy;

    reports.cfsd.text = text;
    report(world, node, &reports);
}

static HaLeaseView *
lease_of(HaWorld *world, const char *node)
{
    return (HaLeaseView *)ha_world_agent_lease(world, node);
}

/* The other nodes are idle. */
static HaWorld *
one_vm(int nodes)
{
    HaWorld *world = cluster_new(nodes, 1);

    for (int i = 1; i <= nodes; i++) {
        g_autofree char *name = g_strdup_printf("node%d", i);
        report(world, name, &healthy);
        if (i > 1)
            lease_of(world, name)->state = HA_LEASE_FREE;
    }
    return world;
}

static JsonObject *
lose_node1(const HaWorld *world)
{
    HaQuestion question = { .fail = (const char *const[]){ "node1", NULL } };

    return ha_what_if(world, &timing, &question, NULL);
}

static JsonObject *
first(JsonObject *object, const char *list)
{
    g_assert_cmpuint(json_array_get_length(q_json_array(object, list)), >, 0);
    return json_array_get_object_element(q_json_array(object, list), 0);
}

static JsonObject *
find_move(JsonObject *plan, const char *sid)
{
    JsonArray *moves = q_json_array(plan, "moves");

    for (guint i = 0; i < json_array_get_length(moves); i++) {
        JsonObject *move = json_array_get_object_element(moves, i);
        if (g_str_equal(q_json_string(move, "sid", ""), sid))
            return move;
    }
    return NULL;
}

static char *
explanation(const HaWorld *world, const char *sid)
{
    g_autoptr(JsonObject) answer =
        ha_explain(world, &timing, sid, &(HaExplainFacts){ .node = "node2" }, NULL);

    return q_json_object_text(answer, Q_JSON_COMPACT);
}

static void
expect_down(const HaWorld *world, const char *why)
{
    g_autoptr(JsonObject) plan = lose_node1(world);
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);
    g_autofree char *explained = explanation(world, "vm:100");

    g_assert_null(find_move(plan, "vm:100"));
    assert_has(q_json_string(q_json_object(first(plan, "unplaced"), "statement"), "detail", ""),
               why);
    g_assert_cmpint(ha_admission_tolerates(admission, true), ==, 0);
    assert_has(q_json_string(admission, "summary", ""), " if node1 ");
    JsonObject *loss = first(q_json_object(admission, "one"), "losses");
    assert_has(q_json_bool(loss, "quorate", true) ? q_json_string(
                   q_json_object(first(loss, "unplaced"), "statement"), "detail", "")
                                                  : q_json_string(admission, "summary", ""),
               why);
    assert_has(explained, "if node1 fails, it does not run");
    assert_has(explained, why);
}

/* Returns: the predicted seconds beyond those of a healthy cluster */
static double
expect_restart(const HaWorld *world, const char *node)
{
    g_autoptr(JsonObject) plan = lose_node1(world);
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);
    JsonArray *losses = q_json_array(q_json_object(admission, "one"), "losses");
    g_autofree char *explained = explanation(world, "vm:100");
    g_autofree char *line = g_strdup_printf("if node1 fails, it restarts on %s", node);

    g_assert_cmpuint(json_array_get_length(q_json_array(plan, "unplaced")), ==, 0);
    g_assert_cmpstr(q_json_string(first(plan, "moves"), "to", ""), ==, node);
    for (guint i = 0; i < json_array_get_length(losses); i++) {
        JsonArray *lost = q_json_array(json_array_get_object_element(losses, i), "nodes");
        g_assert_cmpstr(q_json_string_at(lost, 0), !=, "node1");
    }
    assert_has(explained, line);
    return json_object_get_double_member(q_json_object(plan, "time"), "seconds")
           - (timing.lapse_ms / 1000.0 + 0.3 + 2);
}

static void
test_healthy(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);

    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node2"), 0, 0.001);
    g_assert_cmpint(ha_admission_tolerates(admission, false), ==, 1);
    g_assert_cmpuint(json_array_get_length(q_json_array(admission, "faults")), ==, 0);
    g_assert_cmpuint(json_array_get_length(q_json_array(admission, "doubts")), ==, 0);
}

/* ------------------------------------------------------------------ daemons and watchdogs */

static void
test_no_watchdog_on_targets(void)
{
    g_autoptr(HaWorld) world = one_vm(3);

    cluster_node(world, "node2")->refusal = g_strdup("no watchdog device");
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node3"), 0, 0.001);
    cluster_node(world, "node3")->refusal = g_strdup("no watchdog device");
    expect_down(world, "node2 takes no part in HA: no watchdog device");
}

static void
test_no_watchdog_on_failing_node(void)
{
    g_autoptr(HaWorld) world = one_vm(3);

    cluster_node(world, "node1")->refusal = g_strdup("no watchdog device");
    lease_of(world, "node1")->state = HA_LEASE_FREE;
    cluster_config(world, "vm:100")->run->guard = (HaGeneration){ 0, 0 };
    expect_down(world, "HA did not protect it");
}

/* The CRM tries such a node first, and gives up on it after ten seconds. */
static void
test_lrm(void)
{
    static const struct {
        HaReport lrm;
        const char *why;
    } cases[] = {
        { { NULL, -1 }, "quorate-lrmd is not running" },
        { { "{}", HA_READY_STALE_MS + 1 }, "quorate-lrmd does not respond" },
        { { "{\"fault\":\"quorate-watchdogd does not respond\"}" }, "watchdogd does not respond" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = one_vm(3);
        HaReports reports = healthy;

        reports.lrm = cases[i].lrm;
        report(world, "node2", &reports);
        g_assert_cmpfloat_with_epsilon(expect_restart(world, "node3"), 10, 0.001);
        report(world, "node3", &reports);
        expect_down(world, cases[i].why);
    }
}

/* node3 is idle, and starts the second VM while the CRM waits for node2. */
static void
test_idle_lrm_beside_stopped_one(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);
    HaReports reports = healthy;

    for (const char *const *sid = (const char *const[]){ "vm:101", "vm:102", NULL }; *sid != NULL;
         sid++) {
        g_hash_table_remove(world->status->services, *sid);
        g_hash_table_remove(world->configs, *sid);
    }
    lease_of(world, "node2")->state = lease_of(world, "node3")->state = HA_LEASE_FREE;
    reports.lrm.text = NULL;
    report(world, "node2", &reports);
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node3"), 10, 0.001);
}

static void
test_no_master(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaReports reports = healthy;

    reports.crm.text = NULL;
    report(world, "node2", &reports);
    expect_restart(world, "node2");
    reports.crm = (HaReport){ "{}", HA_READY_STALE_MS + 1 };
    report(world, "node3", &reports);
    expect_down(world, "none becomes the master");
}

static void
test_master_of_last_resort(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaReports reports = healthy;

    cluster_node(world, "node2")->cannot_write = g_strdup("its disk is full");
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node3"), 0, 0.001);
    reports.crm.text = NULL;
    report(world, "node3", &reports);
    g_assert_cmpfloat(expect_restart(world, "node3"), >=, 5);
}

static void
test_frozen(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, "node1");

    lrm->mode = HA_MODE_RESTART; /* the lease still guards the VM, so a fence proves its stop */
    expect_restart(world, "node2");
    lrm->host_goes_down = lrm->reports_shutdown = true;
    expect_down(world, "it is frozen");
}

/* An LRM that exits in order announces a restart. The CRM uses its node as a last resort, and
 * freezes the VM there without a start. */
static void
test_targets_with_stopped_lrms(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaReports stopped = healthy;

    stopped.lrm.text = "{\"fault\":\"quorate-lrmd is stopped\"}";
    ((HaLrmStatus *)g_hash_table_lookup(world->lrm, "node2"))->mode = HA_MODE_RESTART;
    report(world, "node2", &stopped);
    expect_restart(world, "node3");
    ((HaLrmStatus *)g_hash_table_lookup(world->lrm, "node3"))->mode = HA_MODE_RESTART;
    report(world, "node3", &stopped);
    expect_down(world, "it cannot start on node2: quorate-lrmd is stopped");
}

/* ------------------------------------------------------------------ quorum */

static void
test_votes(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaReports reports = healthy;

    report_cfsd(world, "node3", "{\"fault\":\"its database cannot be written\"}");
    expect_down(world, "node3: its database cannot be written");
    reports.cfsd.age_ms = HA_READY_STALE_MS + 1;
    report(world, "node3", &reports);
    expect_down(world, "node3: quorate-cfsd does not respond");
    cluster_node(world, "node2")->weight = 3;
    expect_restart(world, "node2");
}

static void
test_node_already_off(void)
{
    g_autoptr(HaWorld) world = one_vm(3);

    cluster_node(world, "node3")->online = false;
    expect_down(world, "remain");
}

/* What counts is whether the remaining node reaches it, not the node that asks. */
static void
test_witness(void)
{
    g_autoptr(HaWorld) world = one_vm(2);

    report_cfsd(world, "node2", "{\"witness_ms\":5}");
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node2"), 0, 0.001);
    world->witness = true;
    report_cfsd(world, "node2", "{\"witness_ms\":-1,\"witness_fault\":\"the witness is gone\"}");
    expect_down(world, "node2: the witness is gone");
}

/* ------------------------------------------------------------------ the VM */

static void
test_lock(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    config->lock = g_strdup("backup");
    expect_restart(world, "node2");
    g_free(config->lock);
    config->lock = g_strdup("create");
    expect_down(world, "it has the lock 'create'");
}

static void
test_obstacle(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    config->unfit = g_strsplit("node2 node3", " ", -1);
    ha_obstacles_add(&config->obstacles, "node2", "no bridge vmbr7", NULL, NULL);
    ha_obstacles_add(&config->obstacles, "node3", "no bridge vmbr7", NULL, NULL);
    expect_down(world, "it cannot start on node2: no bridge vmbr7");
}

static void
test_start_that_depends_on_hook(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    ha_obstacles_add(&config->obstacles, "node2", NULL, NULL, "no ISO image");
    ha_obstacles_add(&config->obstacles, "node3", "no storage", NULL, NULL);
    config->unfit = g_strsplit("node3", " ", -1);
    g_autoptr(JsonObject) certain = ha_admission(world, &timing);
    g_assert_cmpint(ha_admission_promises(certain), ==, 1);

    ha_obstacles_set_risk(config->obstacles, "node2", "no bridge vmbr7");
    g_autoptr(JsonObject) at_risk = ha_admission(world, &timing);
    g_assert_cmpint(ha_admission_promises(at_risk), ==, 0);
    assert_has(q_json_string(at_risk, "summary", ""),
               "VM 100 might not restart if node1 fails: on node 'node2': no bridge vmbr7");
}

/* Only a hook script can create the bridge of vm:100 on node2. */
static HaWorld *
hook_needed_on_node2(void)
{
    HaWorld *world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    ha_obstacles_add(&config->obstacles, "node2", NULL, "no bridge vmbr7", "no bridge vmbr7");
    ha_obstacles_set_risk(config->obstacles, "node2", "no bridge vmbr7");
    return world;
}

static void
test_hook_is_last_resort(void)
{
    static const struct {
        const char *rule, *target;
    } cases[] = {
        { "nodes node1,node2,node3", "node3" },
        { "nodes node1:3,node2:2,node3:1", "node3" },
        { "nodes node1,node2\n\tstrict 1", "node2" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = hook_needed_on_node2();

        world->rules_text =
            g_strdup_printf("node-affinity: home\n\tresources vm:100\n\t%s\n", cases[i].rule);
        expect_restart(world, cases[i].target);
    }
}

static void
test_hook_and_replicas(void)
{
    g_autoptr(HaWorld) world = hook_needed_on_node2();
    HaConfig *config = cluster_config(world, "vm:100");

    config->copies = ha_copies_new();
    ha_copies_add(config->copies, "node2", 990, 600);
    expect_restart(world, "node2");
    ha_copies_add(config->copies, "node3", 980, 600);
    expect_restart(world, "node2");
    ha_copies_add(config->copies, "node3", 990, 600);
    expect_restart(world, "node3");
    ha_copies_sync(config->copies, "node2", 1, NULL);
    expect_restart(world, "node2");
}

static void
test_invalid_pending_change(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaQuestion question = { .maintenance = (const char *const[]){ "node1", NULL } };

    cluster_config(world, "vm:100")->pending_error = g_strdup("no serial1");
    expect_down(world, "its pending changes are invalid: no serial1");
    g_autoptr(JsonObject) plan = ha_what_if(world, &timing, &question, NULL);
    g_assert_cmpstr(q_json_string(first(plan, "moves"), "action", ""), ==, "migrate");
}

static void
test_contention(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);
    HaConfig *one = cluster_config(world, "vm:100"), *other = cluster_config(world, "vm:103");
    const char *why = "vm:103 also needs gpu on node 'node2'";

    one->exclusive = g_strsplit("nic gpu", " ", -1);
    other->exclusive = g_strsplit("gpu", " ", -1);
    g_autoptr(JsonObject) apart = lose_node1(world);
    g_assert_false(json_object_has_member(find_move(apart, "vm:100"), "warning"));

    one->unfit = g_strsplit("node3", " ", -1);
    other->unfit = g_strdupv(one->unfit);
    g_autoptr(JsonObject) together = lose_node1(world);
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);
    g_autofree char *explained = explanation(world, "vm:100");
    assert_has(q_json_string(find_move(together, "vm:100"), "warning", ""), why);
    assert_has(q_json_string(admission, "summary", ""), why);
    assert_has(explained, why);

    other->state = HA_REQUEST_STOPPED;
    g_autoptr(JsonObject) alone = lose_node1(world);
    g_assert_false(json_object_has_member(find_move(alone, "vm:100"), "warning"));
}

static void
test_old_replica(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    world->wall_s = 1000;
    config->copies = ha_copies_new();
    config->max_loss_s = 60;
    ha_copies_add(config->copies, "node3", 990, 60);
    report_cfsd(world, "node3", "{\"commit_ms\":100}");
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node3"), (8 + 13) * 0.1, 0.001);
    world->wall_s = 1048; /* it is too old by the time that node1 is fenced */
    expect_down(world, "older than max-loss allows");
    world->wall_s = 2000;
    expect_down(world, "older than max-loss allows");
}

static double
failover_seconds(const HaWorld *world)
{
    g_autoptr(JsonObject) plan = lose_node1(world);

    g_assert_cmpstr(q_json_string(find_move(plan, "vm:100"), "to", ""), ==, "node3");
    return json_object_get_double_member(q_json_object(plan, "time"), "seconds");
}

static void
test_wait_for_newer_replica(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    world->wall_s = 1000;
    config->copies = ha_copies_new();
    config->max_loss_s = 600;
    cluster_node(world, "node2")->refusal = g_strdup("no watchdog device");
    ha_copies_add(config->copies, "node3", 900, 600);
    double usual_s = failover_seconds(world);

    ha_copies_add(config->copies, "node2", 800, 600);
    g_assert_cmpfloat_with_epsilon(failover_seconds(world), usual_s, 0.01);
    ha_copies_add(config->copies, "node2", 990, 600);
    g_assert_cmpfloat_with_epsilon(failover_seconds(world), usual_s + 30, 0.01);
}

static void
test_deleted_replica(void)
{
    g_autoptr(HaWorld) world = one_vm(3);
    HaConfig *config = cluster_config(world, "vm:100");

    world->wall_s = 1000;
    config->copies = ha_copies_new();
    config->max_loss_s = HA_LOSS_UNLIMITED;
    ha_copies_add(config->copies, "node3", 990, 60);
    ha_copies_doubt(config->copies, "node3", "disk 'local:100/a.raw' is missing");
    expect_down(world, "its replica on node3 cannot be used: disk 'local:100/a.raw' is missing");

    g_autoptr(JsonObject) plan = lose_node1(world);
    g_autofree char *text = q_json_object_text(plan, Q_JSON_COMPACT);
    g_autofree char *explained = explanation(world, "vm:100");
    g_assert_false(json_object_has_member(first(plan, "unplaced"), "replica"));
    g_assert_false(json_object_has_member(first(plan, "unplaced"), "loss"));
    g_assert_null(strstr(text, "chosen"));
    g_assert_null(strstr(explained, "a recovery would use"));
}

static void
test_unknown(void)
{
    HaReports cases[] = { { .cfsd = { NULL, -1 } }, healthy, healthy, healthy, healthy, healthy };

    cases[1].statistics.age_ms = HA_STATISTICS_STALE_MS + 1;
    cases[2].cfsd.age_ms = -1;
    cases[3].cfsd.text = "{\"witness_ms\":-1}";
    cases[4].lrm.text = "{\"unknown\":\"an old watchdogd\"}";
    cases[5].cfsd.text = "{\"unknown\":\"every link is faulty\"}";
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = one_vm(3);

        report(world, "node3", &cases[i]);
        g_autoptr(JsonObject) plan = lose_node1(world);
        g_autoptr(JsonObject) admission = ha_admission(world, &timing);
        g_autofree char *explained = explanation(world, "vm:100");
        assert_has(q_json_string_at(q_json_array(plan, "unknown"), 0), "node3: ");
        g_assert_cmpint(ha_admission_tolerates(admission, true), ==, 0);
        assert_has(q_json_string(admission, "summary", ""), "It is unknown");
        assert_has(explained, "that is not certain: node3");
    }
}

/* ------------------------------------------------------------------ time */

static void
test_lease_in_force(void)
{
    g_autoptr(HaWorld) world = one_vm(3);

    lease_of(world, "node1")->times.lapse_ms = timing.lapse_ms + 4000;
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node2"), 4, 0.001);
    lease_of(world, "node1")->times.lapse_ms = timing.lapse_ms - 500;
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node2"), -0.5, 0.001);
}

static void
test_slow_disk(void)
{
    g_autoptr(HaWorld) three = one_vm(3);
    g_autoptr(HaWorld) five = one_vm(5);

    report_cfsd(three, "node3", "{\"commit_ms\":1500}");
    g_assert_cmpfloat(expect_restart(three, "node2"), >=, 8 * 1.5 - 0.001);
    report_cfsd(five, "node5", "{\"commit_ms\":1500}"); /* a majority is faster */
    g_assert_cmpfloat_with_epsilon(expect_restart(five, "node2"), 0, 0.001);
    report_cfsd(five, "node2", "{\"commit_ms\":200}"); /* the target */
    g_assert_cmpfloat_with_epsilon(expect_restart(five, "node2"), 8 * 0.2, 0.001);
}

static void
test_distant_witness(void)
{
    g_autoptr(HaWorld) world = one_vm(2);

    report_cfsd(world, "node2", "{\"witness_ms\":6000}");
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node2"),
                                   (timing.membership_ms + 12000 - timing.lapse_ms) / 1000.0, 0.01);
}

/* ------------------------------------------------------------------ memory */

/* node1 runs vm:100 and vm:103. The others have 60 GiB for VMs, and 35 and 1 GiB of that left. */
static HaWorld *
tight_cluster(void)
{
    HaWorld *world = cluster_new(3, 4);

    cluster_node(world, "node2")->reserved_mem = 4 * GIB;
    cluster_node(world, "node3")->reserved_mem = 4 * GIB;
    cluster_config(world, "vm:100")->max_mem = 20 * GIB;
    cluster_config(world, "vm:103")->max_mem = 18 * GIB;
    cluster_config(world, "vm:101")->max_mem = 25 * GIB;
    cluster_config(world, "vm:102")->max_mem = 59 * GIB;
    return world;
}

static void
test_overcommit(void)
{
    g_autoptr(HaWorld) world = tight_cluster();
    g_autoptr(JsonObject) plan = lose_node1(world);
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);

    g_assert_cmpuint(json_array_get_length(q_json_array(plan, "moves")), ==, 2);
    g_assert_cmpfloat(json_object_get_double_member(first(plan, "overcommitted"), "vm_memory"), ==,
                      60 * GIB);
    JsonObject *node2 = json_array_get_object_element(q_json_array(plan, "nodes"), 1);
    g_assert_cmpfloat(json_object_get_double_member(node2, "max_memory"), ==, 64 * GIB);
    g_assert_cmpfloat(json_object_get_double_member(node2, "vm_memory"), ==, 60 * GIB);
    g_assert_cmpint(ha_admission_tolerates(admission, true), ==, 1);
    g_assert_cmpint(ha_admission_tolerates(admission, false), ==, 0);
    assert_has(q_json_string(admission, "summary", ""), "could run out of memory if node1 fails: ");
}

static void
test_hold(void)
{
    g_autoptr(HaWorld) world = tight_cluster();

    g_assert_true(ha_datacenter_set(world->datacenter, "ha", "overcommit", "0"));
    cluster_config(world, "vm:103")->order = 1;
    expect_down(world, "no node has 20.0 GiB of memory left");

    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    HaWorld *after = ha_trial_world(trial);
    ha_trial_fail(trial, "node1");
    g_assert_true(ha_trial_run(trial));
    g_assert_cmpstr(cluster_service(after, "vm:103")->node, ==, "node2");
    g_assert_cmpint(cluster_service(after, "vm:100")->state, ==, HA_STATE_RECOVERY);
    g_autofree char *explained = explanation(after, "vm:100");
    assert_has(explained, "Stop or migrate other VMs, or set 'ha: overcommit=1'");

    cluster_config(after, "vm:102")->state = HA_REQUEST_STOPPED;
    g_assert_true(ha_trial_run(trial));
    g_assert_cmpstr(cluster_service(after, "vm:100")->node, ==, "node3");
    g_assert_true(cluster_service(after, "vm:100")->running);
}

static void
test_hold_takes_no_older_replica(void)
{
    g_autoptr(HaWorld) world = tight_cluster();
    HaConfig *config = cluster_config(world, "vm:100");

    world->wall_s = 1000;
    world->datacenter->holds_for_memory = true;
    config->copies = ha_copies_new();
    config->max_loss_s = 600;
    ha_copies_add(config->copies, "node2", 900, 600);
    ha_copies_add(config->copies, "node3", 990, 600);
    expect_down(world, "no node has 20.0 GiB of memory left");
}

/* VM @shared is recovered first, and node2 has the better score. @replicated: NULL-terminated */
static void
expect_node2_spared(HaWorld *world, const char *shared, const char *const *replicated)
{
    world->wall_s = 1000;
    world->datacenter->holds_for_memory = true;
    cluster_config(world, shared)->order = 1;
    for (const char *const *sid = replicated; *sid != NULL; sid++) {
        HaConfig *config = cluster_config(world, *sid);

        config->max_mem = 20 * GIB;
        config->copies = ha_copies_new();
        config->max_loss_s = 600;
        ha_copies_add(config->copies, "node2", 990, 600);
    }
    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    HaWorld *after = ha_trial_world(trial);
    ha_trial_fail(trial, "node1");
    g_assert_true(ha_trial_run(trial));
    g_assert_cmpstr(cluster_service(after, shared)->node, ==, "node3");
    for (const char *const *sid = replicated; *sid != NULL; sid++) {
        g_assert_cmpstr(cluster_service(after, *sid)->node, ==, "node2");
    }
}

static void
test_hold_spares_replica(void)
{
    g_autoptr(HaWorld) world = tight_cluster();

    cluster_config(world, "vm:102")->max_mem = 30 * GIB;
    expect_node2_spared(world, "vm:103", (const char *const[]){ "vm:100", NULL });
}

/* Either replicated VM would fit on node2 beside the other VM, but not both. */
static void
test_hold_spares_two_replicas(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 7);

    cluster_config(world, "vm:102")->max_mem = 10 * GIB;
    cluster_config(world, "vm:106")->max_mem = 25 * GIB;
    expect_node2_spared(world, "vm:106", (const char *const[]){ "vm:100", "vm:103", NULL });
}

static void
test_hold_prevents_failback(void)
{
    g_autoptr(HaWorld) world = tight_cluster();

    cluster_config(world, "vm:103")->max_mem = GIB;
    world->datacenter->holds_for_memory = true;
    world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:100\n\tnodes node1:3,node3:2,node2:1\n");
    expect_restart(world, "node2");
}

static void
test_start_order(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);
    HaConfig *early = cluster_config(world, "vm:103");

    early->order = 1;
    early->up_s = 30;
    cluster_config(world, "vm:100")->order = 2;
    g_assert_cmpfloat_with_epsilon(expect_restart(world, "node2"), 32, 0.001);
    early->unfit = g_strsplit("node2 node3", " ", -1);
    g_autoptr(JsonObject) plan = lose_node1(world);
    g_assert_cmpfloat(json_object_get_double_member(q_json_object(plan, "time"), "seconds"), >,
                      120);
}

static void
test_pending_memory(void)
{
    g_autoptr(HaWorld) world = tight_cluster();

    world->datacenter->holds_for_memory = true;
    cluster_config(world, "vm:103")->max_mem = GIB;
    cluster_config(world, "vm:100")->next_mem = 40 * GIB;
    expect_down(world, "no node has 40.0 GiB of memory left");
    cluster_config(world, "vm:100")->max_mem = 40 * GIB;
    cluster_config(world, "vm:100")->next_mem = 20 * GIB;
    expect_restart(world, "node2");
}

static void
test_hold_leaves_room(void)
{
    g_autoptr(HaWorld) world = tight_cluster();

    world->datacenter->holds_for_memory = true;
    cluster_config(world, "vm:102")->max_mem = 39 * GIB; /* 35 and 21 GiB are left */
    cluster_config(world, "vm:100")->order = 1;
    cluster_config(world, "vm:103")->max_mem = 30 * GIB;
    expect_restart(world, "node3");
}

static void
test_hold_delays_no_later_order(void)
{
    g_autoptr(HaWorld) world = tight_cluster();

    world->datacenter->holds_for_memory = true;
    cluster_config(world, "vm:103")->max_mem = 50 * GIB;
    cluster_config(world, "vm:103")->order = 1;
    cluster_config(world, "vm:100")->order = 2;
    g_autoptr(JsonObject) plan = lose_node1(world);
    g_assert_cmpfloat(json_object_get_double_member(q_json_object(plan, "time"), "seconds"), <, 10);

    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    HaWorld *after = ha_trial_world(trial);
    ha_trial_fail(trial, "node1");
    g_assert_true(ha_trial_run(trial));
    g_assert_cmpint(cluster_service(after, "vm:103")->state, ==, HA_STATE_RECOVERY);
    g_assert_null(ha_order_before(after, after->status, cluster_config(after, "vm:100"), 0));
}

static void
test_witness_suspends_survivor(void)
{
    g_autoptr(HaWorld) world = cluster_new(2, 2);

    report_cfsd(world, "node1", "{\"witness_ms\":900}");
    report_cfsd(world, "node2", "{\"witness_ms\":900}");
    g_autoptr(JsonObject) near = lose_node1(world);
    g_assert_false(json_object_has_member(near, "warning"));

    report_cfsd(world, "node2", "{\"witness_ms\":1200,\"commit_ms\":300}");
    g_autoptr(JsonObject) slow = lose_node1(world);
    g_assert_true(json_object_has_member(slow, "warning"));

    report_cfsd(world, "node2", "{\"witness_ms\":3000}");
    g_autoptr(JsonObject) far = lose_node1(world);
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);
    assert_has(q_json_string(far, "warning", ""), "tolerance=6");
    assert_has(q_json_string(q_json_object(admission, "one"), "warning", ""), "tolerance=6");
}

static void
test_witness_is_not_advised_twice(void)
{
    g_autoptr(HaWorld) world = one_vm(2);

    world->witness = true;
    cluster_node(world, "node2")->online = false;
    g_autoptr(JsonObject) admission = ha_admission(world, &timing);
    assert_has(q_json_string(admission, "summary", ""), "HA VMs would stop");
    g_assert_null(strstr(q_json_string(admission, "summary", ""), "qdevice setup"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    g_test_add_func("/ha/core/readiness/healthy", test_healthy);
    g_test_add_func("/ha/core/readiness/no-watchdog-on-targets", test_no_watchdog_on_targets);
    g_test_add_func("/ha/core/readiness/no-watchdog-on-failing-node",
                    test_no_watchdog_on_failing_node);
    g_test_add_func("/ha/core/readiness/lrm", test_lrm);
    g_test_add_func("/ha/core/readiness/no-master", test_no_master);
    g_test_add_func("/ha/core/readiness/master-of-last-resort", test_master_of_last_resort);
    g_test_add_func("/ha/core/readiness/idle-lrm-beside-stopped-one",
                    test_idle_lrm_beside_stopped_one);
    g_test_add_func("/ha/core/readiness/frozen", test_frozen);
    g_test_add_func("/ha/core/readiness/targets-with-stopped-lrms", test_targets_with_stopped_lrms);
    g_test_add_func("/ha/core/readiness/votes", test_votes);
    g_test_add_func("/ha/core/readiness/node-already-off", test_node_already_off);
    g_test_add_func("/ha/core/readiness/witness", test_witness);
    g_test_add_func("/ha/core/readiness/lock", test_lock);
    g_test_add_func("/ha/core/readiness/obstacle", test_obstacle);
    g_test_add_func("/ha/core/readiness/start-that-depends-on-hook",
                    test_start_that_depends_on_hook);
    g_test_add_func("/ha/core/readiness/hook-is-last-resort", test_hook_is_last_resort);
    g_test_add_func("/ha/core/readiness/hook-and-replicas", test_hook_and_replicas);
    g_test_add_func("/ha/core/readiness/invalid-pending-change", test_invalid_pending_change);
    g_test_add_func("/ha/core/readiness/contention", test_contention);
    g_test_add_func("/ha/core/readiness/old-replica", test_old_replica);
    g_test_add_func("/ha/core/readiness/wait-for-newer-replica", test_wait_for_newer_replica);
    g_test_add_func("/ha/core/readiness/deleted-replica", test_deleted_replica);
    g_test_add_func("/ha/core/readiness/unknown", test_unknown);
    g_test_add_func("/ha/core/readiness/lease-in-force", test_lease_in_force);
    g_test_add_func("/ha/core/readiness/slow-disk", test_slow_disk);
    g_test_add_func("/ha/core/readiness/distant-witness", test_distant_witness);
    g_test_add_func("/ha/core/readiness/hold-spares-replica", test_hold_spares_replica);
    g_test_add_func("/ha/core/readiness/hold-spares-two-replicas", test_hold_spares_two_replicas);
    g_test_add_func("/ha/core/readiness/overcommit", test_overcommit);
    g_test_add_func("/ha/core/readiness/hold", test_hold);
    g_test_add_func("/ha/core/readiness/hold-takes-no-older-replica",
                    test_hold_takes_no_older_replica);
    g_test_add_func("/ha/core/readiness/start-order", test_start_order);
    g_test_add_func("/ha/core/readiness/hold-prevents-failback", test_hold_prevents_failback);
    g_test_add_func("/ha/core/readiness/pending-memory", test_pending_memory);
    g_test_add_func("/ha/core/readiness/hold-leaves-room", test_hold_leaves_room);
    g_test_add_func("/ha/core/readiness/hold-delays-no-later-order",
                    test_hold_delays_no_later_order);
    g_test_add_func("/ha/core/readiness/witness-suspends-survivor", test_witness_suspends_survivor);
    g_test_add_func("/ha/core/readiness/witness-is-not-advised-twice",
                    test_witness_is_not_advised_twice);
    return g_test_run();
}
