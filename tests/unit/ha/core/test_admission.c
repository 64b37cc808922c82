#include <string.h>
#include "cluster.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/admission_statements.h"
#include "ha/core/model/copies.h"

static HaTiming timing;

static bool
is_ok(JsonObject *answer, const char *which)
{
    return q_json_bool(q_json_object(answer, which), "ok", false);
}

static void
test_room_for_all(void)
{
    g_autoptr(HaWorld) world = cluster_new(5, 10);
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_true(is_ok(answer, "one"));
    g_assert_true(is_ok(answer, "two"));
    g_assert_cmpstr(q_json_string(answer, "summary", ""), ==,
                    "The VMs under HA survive the loss of any two nodes");
}

/* Three nodes of 64 GiB with 30 of 2 GiB each run 60 GiB on each: nothing more fits anywhere. */
static void
test_memory_is_the_limit(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 90);
    world->datacenter->holds_for_memory = true;
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_false(is_ok(answer, "one"));
    g_assert_nonnull(
        strstr(q_json_string(answer, "summary", ""), "no node has 2.0 GiB of memory left"));
    JsonArray *losses = q_json_array(q_json_object(answer, "one"), "losses");
    g_assert_cmpuint(json_array_get_length(losses), ==, 3);
    JsonObject *loss = json_array_get_object_element(losses, 0);
    /* 4 GiB are left on two nodes: 4 of the 30 fit. */
    g_assert_cmpuint(json_array_get_length(q_json_array(loss, "unplaced")), ==, 26);
}

static void
test_disarmed(void)
{
    g_autoptr(HaWorld) world = cluster_new(5, 10);
    world->status->disarm_mode = g_strdup("freeze");
    world->status->disarm_state = g_strdup("disarmed");
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_false(is_ok(answer, "one"));
    g_assert_false(is_ok(answer, "two"));
    g_assert_nonnull(strstr(q_json_string(answer, "summary", ""), "HA is disarmed"));
}

/* Where only a power device counts, one that was not tested helps nobody. */
static void
test_power_only(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    world->datacenter->fencing = HA_FENCING_HARDWARE;
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_false(is_ok(answer, "one"));
    g_assert_nonnull(
        strstr(q_json_string(answer, "summary", ""), "no tested fence device could confirm"));
}

/* Nobody can be started on a node that takes no lease. */
static void
test_refusing_nodes(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 1);

    for (int i = 2; i <= 3; i++) {
        g_autofree char *name = g_strdup_printf("node%d", i);
        g_autofree char *lease = ha_agent_lease(name);
        cluster_node(world, name)->refusal = g_strdup("no watchdog device");
        ((HaLeaseView *)g_hash_table_lookup(world->leases, lease))->state = HA_LEASE_FREE;
    }
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);
    g_assert_false(is_ok(answer, "one"));
    g_assert_nonnull(strstr(q_json_string(answer, "summary", ""), "node2 takes no part in HA"));
}

static void
test_rules_count(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    world->rules_text = g_strdup("resource-affinity: apart\n\tresources vm:100,vm:101,vm:102\n"
                                 "\taffinity negative\n");
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_false(is_ok(answer, "one"));
    g_assert_nonnull(strstr(q_json_string(answer, "summary", ""), "its rules leave no node"));
}

static void
set_maintenance(HaWorld *world, const char *node)
{
    HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, node);

    lrm->mode = HA_MODE_MAINTENANCE;
    g_hash_table_insert(world->status->nodes, g_strdup(node), GINT_TO_POINTER(HA_NODE_MAINTENANCE));
}

static void
test_maintenance(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);

    set_maintenance(world, "node2");
    g_autoptr(JsonObject) one = ha_admission(world, &timing);
    g_assert_true(is_ok(one, "one"));
    world->rules_text = g_strdup("node-affinity: pair\n\tresources vm:100\n\tnodes node1,node2\n"
                                 "\tstrict 1\n");
    g_autoptr(JsonObject) bound = ha_admission(world, &timing);
    g_assert_nonnull(strstr(q_json_string(bound, "summary", ""),
                            "fails: its rules leave no other node, and node2 is in maintenance"));

    g_clear_pointer(&world->rules_text, g_free);
    set_maintenance(world, "node1");
    set_maintenance(world, "node3");
    g_autoptr(JsonObject) all = ha_admission(world, &timing);
    g_assert_nonnull(
        strstr(q_json_string(all, "summary", ""), "fails: all other nodes are in maintenance"));
}

static void
test_disks(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    GHashTable *copies = cluster_config(world, "vm:100")->copies = ha_copies_new();

    g_autoptr(JsonObject) alone = ha_admission(world, &timing);
    g_assert_nonnull(
        strstr(q_json_string(alone, "summary", ""), "fails: its disks are only on that node"));
    cluster_config(world, "vm:100")->local_disks = g_strdup("scsi0 (tank:vm-100-disk-0)");
    g_autoptr(JsonObject) one_disk = ha_admission(world, &timing);
    JsonArray *losses = q_json_array(q_json_object(one_disk, "one"), "losses");
    JsonArray *unplaced = q_json_array(json_array_get_object_element(losses, 0), "unplaced");
    JsonObject *statement = q_json_object(json_array_get_object_element(unplaced, 0), "statement");
    g_autofree char *line = finding_line(statement);
    g_assert_cmpstr(q_json_string(statement, "cause", ""), ==, "local-disk");
    g_assert_cmpstr(line, ==,
                    "VM 100 would not restart if node1 fails: its disk is only on that node. "
                    "Run: ha-manager protect 100");
    g_assert_cmpstr(q_json_string(one_disk, "summary", ""), ==,
                    q_json_string(statement, "text", ""));
    ha_copies_add(copies, "node3", 0, 60);
    g_autoptr(JsonObject) copied = ha_admission(world, &timing);
    g_assert_true(is_ok(copied, "one"));
    g_assert_cmpstr(q_json_string(copied, "summary", ""), ==,
                    "The VMs under HA survive the loss of any one node");
    g_autoptr(JsonArray) worse = ha_admission_changes(copied, one_disk, "one");
    g_autoptr(JsonArray) same = ha_admission_changes(one_disk, one_disk, "one");
    g_assert_cmpuint(json_array_get_length(worse), ==, 1);
    g_assert_cmpuint(json_array_get_length(same), ==, 0);
}

/* Those that stay together go where one of them stayed, even if more is left elsewhere. */
static void
test_together(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 2);
    world->rules_text = g_strdup("resource-affinity: pair\n\tresources vm:100,vm:101\n"
                                 "\taffinity positive\n");
    g_autoptr(JsonObject) fits = ha_admission(world, &timing);
    g_assert_true(is_ok(fits, "one"));
    cluster_config(world, "vm:101")->max_mem = 63 * GIB;
    world->datacenter->holds_for_memory = true;
    g_autoptr(JsonObject) tight = ha_admission(world, &timing);
    g_assert_false(is_ok(tight, "one"));
}

static void
test_quorum(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_true(is_ok(answer, "one"));
    g_assert_false(is_ok(answer, "two"));
    JsonArray *pairs = q_json_array(q_json_object(answer, "two"), "losses");
    g_assert_false(q_json_bool(json_array_get_object_element(pairs, 0), "quorate", true));
    g_autoptr(HaWorld) two = cluster_new(2, 1);
    g_autoptr(JsonObject) small = ha_admission(two, &timing);
    g_assert_false(is_ok(small, "one"));
    g_assert_false(json_object_has_member(small, "two"));
    g_assert_nonnull(strstr(q_json_string(small, "summary", ""), "too few votes"));
    two->witness = true;
    g_autoptr(JsonObject) decided = ha_admission(two, &timing);
    g_assert_cmpstr(q_json_string(decided, "summary", ""), ==,
                    "The VMs under HA survive the loss of any one node");
}

/* The manager may have nothing to do yet, or may keep services off a node: its vote counts. */
static void
test_votes_without_manager(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 0);
    g_hash_table_remove_all(world->status->nodes);
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);
    g_assert_true(is_ok(answer, "one"));
    g_assert_false(is_ok(answer, "two"));

    cluster_node(world, "node2")->online = false;
    cluster_node(world, "node3")->online = false;
    g_autoptr(JsonObject) lost = ha_admission(world, &timing);
    g_assert_false(is_ok(lost, "one"));
    g_assert_true(g_str_has_prefix(q_json_string(lost, "summary", ""), "HA VMs would stop"));
}

static void
test_unknown_memory(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 90);
    cluster_node(world, "node1")->has_capacity = false;
    cluster_node(world, "node2")->has_capacity = false;
    cluster_node(world, "node3")->has_capacity = false;
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_assert_true(is_ok(answer, "one"));
    g_assert_cmpuint(json_array_get_length(q_json_array(answer, "unknown")), ==, 3);
}

static void
test_large(void)
{
    g_autoptr(HaWorld) world = cluster_new(32, 900);
    int64_t began_us = g_get_monotonic_time();
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);

    g_test_message("32 nodes, 900 services, all pairs: %.1f ms",
                   (g_get_monotonic_time() - began_us) / 1000.0);
    g_assert_nonnull(answer);
}

/* Many stopped VMs are left out of the trials, but not one that a rule ties to a running VM. */
static void
test_many_stopped(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 900);

    for (int vmid = 103; vmid < 1000; vmid++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", vmid);
        cluster_config(world, sid)->state = HA_REQUEST_STOPPED;
        g_clear_pointer(&cluster_config(world, sid)->run, ha_run_free);
        cluster_service(world, sid)->state = HA_STATE_STOPPED;
    }
    g_autoptr(JsonObject) answer = ha_admission(world, &timing);
    g_assert_true(is_ok(answer, "one"));

    world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:103\n\tnodes node1\n\tstrict 1\n\n"
                 "resource-affinity: pair\n\tresources vm:100,vm:103\n\taffinity positive\n");
    g_autoptr(HaWorld) reduced = ha_world_without_resting(world);
    g_autoptr(JsonObject) tied = ha_admission(world, &timing);
    g_assert_cmpuint(g_hash_table_size(reduced->status->services), ==, 4);
    g_assert_false(is_ok(tied, "one"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    g_test_add_func("/ha/core/admission/room-for-all", test_room_for_all);
    g_test_add_func("/ha/core/admission/memory-is-the-limit", test_memory_is_the_limit);
    g_test_add_func("/ha/core/admission/rules-count", test_rules_count);
    g_test_add_func("/ha/core/admission/maintenance", test_maintenance);
    g_test_add_func("/ha/core/admission/disks", test_disks);
    g_test_add_func("/ha/core/admission/together", test_together);
    g_test_add_func("/ha/core/admission/quorum", test_quorum);
    g_test_add_func("/ha/core/admission/votes-without-manager", test_votes_without_manager);
    g_test_add_func("/ha/core/admission/unknown-memory", test_unknown_memory);
    g_test_add_func("/ha/core/admission/large", test_large);
    g_test_add_func("/ha/core/admission/disarmed", test_disarmed);
    g_test_add_func("/ha/core/admission/refusing-nodes", test_refusing_nodes);
    g_test_add_func("/ha/core/admission/power-only", test_power_only);
    g_test_add_func("/ha/core/admission/many-stopped", test_many_stopped);
    return g_test_run();
}
