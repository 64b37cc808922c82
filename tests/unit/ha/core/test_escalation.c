#include "cluster.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/fencing/unkillable.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"

/* vm:100 cannot be killed on node1, which also has vm:103. */

static HaTiming timing;

static HaTime
now_of(HaEnv *env)
{
    return (HaTime){ 1000, 1000 };
}

static HaOutcome
lease_has_expired(HaEnv *env, const char *name, HaLease *lease)
{
    return HA_DONE;
}

/* The report passes through the text of lrm_status. */
static HaWorld *
world_new(bool overdue)
{
    HaWorld *world = cluster_new(3, 4);
    HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, "node1");

    ha_lrm_waits_add(&lrm->waits, "vm:100", &(HaLrmWait){ HA_LRM_WAIT_KILL, .overdue = overdue });
    g_autofree char *text = ha_lrm_status_text(lrm);
    g_hash_table_insert(world->lrm, g_strdup("node1"), ha_lrm_status_parse(text, NULL));
    g_hash_table_insert(
        world->leases, g_strdup(HA_MANAGER_LEASE),
        g_memdup2(&(HaLeaseView){ HA_LEASE_HELD, g_strdup("node2") }, sizeof(HaLeaseView)));
    return world;
}

static void
run_round(HaWorld *world)
{
    HaEnv env = {
        .node = "node2", .timing = &timing, .now = now_of, .lease_hold = lease_has_expired
    };
    Crm crm = { .unplaced = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
                .last_seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                .power = g_hash_table_new(g_str_hash, g_str_equal) };
    HaRound round;

    round_begin(&round, &crm, &env, world, world->status);
    round_read_local_managers(&round);
    round_update_nodes(&round);
    round_build_usage(&round);
    round_escalate(&round);
    service_step(&round, ha_status_service(round.status, "vm:100"));
    g_autofree char *text = ha_status_text(round.status);
    round_end(&round);
    ha_status_free(world->status);
    world->status = ha_status_parse(text, NULL);
    g_hash_table_unref(crm.unplaced);
    g_hash_table_unref(crm.last_seen);
    g_hash_table_unref(crm.power);
}

static void
assert_state(HaWorld *world, HaReset reset, const char *reason, const char *text)
{
    run_round(world);
    run_round(world);
    g_assert_cmpint(ha_status_reset(world->status, "node1"), ==, reset);

    g_autoptr(JsonObject) explained =
        ha_explain(world, &timing, "vm:100", &(HaExplainFacts){ .node = "node2" }, NULL);
    g_autoptr(JsonObject) wait = ha_wait_choose(q_json_array(explained, "waits"));
    g_assert_cmpint(json_object_has_member(explained, "wait"), ==,
                    cluster_config(world, "vm:100")->state == HA_REQUEST_STARTED);
    g_test_message("%s", q_json_string(wait, "text", ""));
    g_assert_cmpstr(q_json_string(wait, "reason", NULL), ==, reason);
    g_assert_true(g_pattern_match_simple(text, q_json_string(wait, "text", "")));
}

static void
stop_other_vm(HaWorld *world)
{
    g_clear_pointer(&cluster_config(world, "vm:103")->run, ha_run_free);
}

static void
test_steps(void)
{
    g_autoptr(HaWorld) early = world_new(false);
    g_autoptr(HaWorld) world = world_new(true);

    assert_state(early, HA_RESET_NONE, "kill", "*to exit, for 15 s*");
    cluster_service(world, "vm:103")->state = HA_STATE_MIGRATE;
    cluster_service(world, "vm:103")->target = g_strdup("node2");
    assert_state(world, HA_RESET_EVACUATING, "kill", "*migration of vm:103*");
    g_assert_cmpint(ha_status_node(world->status, "node1"), ==, HA_NODE_MAINTENANCE);
    stop_other_vm(world);
    assert_state(world, HA_RESET_ORDERED, "kill", "*the reset of node1*");
    g_assert_cmpstr(cluster_service(world, "vm:100")->node, ==, "node1");

    cluster_node(world, "node1")->online = false;
    run_round(world);
    run_round(world);
    g_assert_cmpint(cluster_service(world, "vm:100")->state, ==, HA_STATE_FENCE);
}

static void
test_other_vm_stays(void)
{
    g_autoptr(HaWorld) world = world_new(true);

    assert_state(world, HA_RESET_EVACUATING, "reset", "*vm:103*cannot migrate*");
    cluster_config(world, "vm:103")->leaves = g_strsplit("node1", ",", -1);
    assert_state(world, HA_RESET_ORDERED, "kill", "*the reset of node1*"); /* it hangs too */
    cluster_config(world, "vm:103")->unmanaged = true;
    g_hash_table_remove(world->status->services, "vm:103");
    assert_state(world, HA_RESET_EVACUATING, "reset", "*vm:103*does not manage*");
}

static void
test_no_reset(void)
{
    enum { QUORUM, NO_REPLICA, NO_NODE, STOPPED, CASES };
    static const char *const texts[] = { "*cost the quorum*", "*no other node*", "*no other node*",
                                         "*to stay stopped*" };

    for (int i = 0; i < CASES; i++) {
        g_autoptr(HaWorld) world = world_new(true);
        HaConfig *config = cluster_config(world, "vm:100");

        stop_other_vm(world);
        cluster_node(world, "node3")->online = i != QUORUM;
        config->copies = i == NO_REPLICA ? ha_copies_new() : NULL;
        config->unfit = i == NO_NODE ? g_strsplit("node2,node3", ",", -1) : NULL;
        config->state = i == STOPPED ? HA_REQUEST_STOPPED : HA_REQUEST_STARTED;
        assert_state(world, HA_RESET_NONE, i == QUORUM ? "kill" : "reset", texts[i]);
    }
}

static void
test_late_exit(void)
{
    g_autoptr(HaWorld) world = world_new(true);

    assert_state(world, HA_RESET_EVACUATING, "reset", "*");
    g_clear_pointer(&cluster_config(world, "vm:100")->run, ha_run_free);
    run_round(world);
    run_round(world);
    g_assert_cmpint(ha_status_node(world->status, "node1"), ==, HA_NODE_ONLINE);
}

static void
test_failed_stop(void)
{
    enum { STILL_RUNS, EXITS, NODE_LOST, CASES };
    static const HaState states[] = { HA_STATE_ERROR, HA_STATE_STOPPED, HA_STATE_FENCE };

    for (int i = 0; i < CASES; i++) {
        g_autoptr(HaWorld) world = world_new(true);

        cluster_config(world, "vm:100")->state = HA_REQUEST_STOPPED;
        cluster_service(world, "vm:100")->state = HA_STATE_ERROR;
        cluster_node(world, "node1")->online = i != NODE_LOST;
        if (i == EXITS) {
            g_clear_pointer(&cluster_config(world, "vm:100")->run, ha_run_free);
        }
        run_round(world);
        g_assert_cmpint(cluster_service(world, "vm:100")->state, ==, states[i]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    ha_timing("fast", NULL, &timing, NULL);
    g_test_add_func("/escalation/steps", test_steps);
    g_test_add_func("/escalation/other-vm-stays", test_other_vm_stays);
    g_test_add_func("/escalation/no-reset", test_no_reset);
    g_test_add_func("/escalation/late-exit", test_late_exit);
    g_test_add_func("/escalation/failed-stop", test_failed_stop);
    return g_test_run();
}
