#include <string.h>
#include "../ha/core/cluster.h"
#include "ha/core/model/snapshot.h"
#include "preflight/consequence.h"
#include "preflight/jobs.h"
#include "preflight/node.h"
#include "preflight/placement.h"
#include "preflight/protection.h"
#include "replication/core/job.h"

static HaTiming timing;

typedef struct {
    HaWorld *world;
    GPtrArray *jobs;
    Prediction prediction;
} Fixture;

static void
fixture_clear(Fixture *fixture)
{
    json_array_unref(fixture->prediction.consequences);
    g_ptr_array_unref(fixture->jobs);
    ha_world_free(fixture->world);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Fixture, fixture_clear)

static GPtrArray *
parse_jobs(const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    return replication_jobs(config, NULL);
}

/* VM 100 is on node1, VM 101 on node2, and so on. @jobs: (nullable): replication.cfg */
static Fixture
fixture_new(int nodes, int vms, const char *jobs)
{
    Fixture fixture = { cluster_new(nodes, vms), parse_jobs(jobs) };

    fixture.prediction = (Prediction){ fixture.world, &timing, fixture.jobs, json_array_new() };
    return fixture;
}

static bool
any_vm(uint32_t vmid, gpointer data)
{
    return data == NULL || vmid == GPOINTER_TO_UINT(data);
}

static bool
any_storage(const char *id, gpointer data)
{
    return data == NULL;
}

static const ConsequenceRights root = { true, true, any_vm, any_storage, NULL };

/* Compares the sentences, and empties the list for the next prediction. */
static void
check_as(Fixture *fixture, const ConsequenceRights *rights, const char *expected)
{
    g_autoptr(JsonObject) report = consequences_report(fixture->prediction.consequences, rights);
    JsonArray *list = q_json_array(report, "consequences");
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(list); i++)
        g_string_append_printf(text, "%s\n",
                               q_json_string(json_array_get_object_element(list, i), "text", ""));
    g_assert_cmpstr(text->str, ==, expected);
    json_array_unref(fixture->prediction.consequences);
    fixture->prediction.consequences = json_array_new();
}

static void
check(Fixture *fixture, const char *expected)
{
    check_as(fixture, &root, expected);
}

static void
set_policy(Fixture *fixture, const char *policy)
{
    ha_datacenter_set(fixture->world->datacenter, "ha", "shutdown_policy", policy);
}

/* @replica: (nullable): the node with a replica that is 30 s old */
static void
give_local_disk(Fixture *fixture, const char *sid, const char *replica)
{
    HaConfig *config = cluster_config(fixture->world, sid);

    fixture->world->wall_s = 5000;
    config->local_disks = g_strdup("scsi0 (local:disk)");
    config->copies = ha_copies_new();
    if (replica != NULL)
        ha_copies_add(config->copies, replica, 4970, 180);
}

#define JOB_TO_NODE2 "local: 100-0\n\ttarget node2\n\tsource node1\n"

/* ------------------------------------------------------------------ reboot and shutdown */

static void
test_policies(void)
{
    static const struct {
        const char *policy;
        bool reboots;
        const char *expected;
    } cases[] = {
        { "conditional", true,
          "VM 100 will be shut down until node1 is back: the shutdown policy is 'conditional'\n" },
        { "conditional", false,
          "VM 100 will be shut down, and will start on another node, node2\n" },
        { "freeze", false,
          "VM 100 will be shut down until node1 is back: the shutdown policy is 'freeze'\n" },
        { "failover", true, "VM 100 will be shut down, and will start on another node, node2\n" },
        { "migrate", true, "VM 100 will migrate from node1 to node2\n" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(Fixture) f = fixture_new(5, 1, NULL);

        set_policy(&f, cases[i].policy);
        g_autofree char *before = ha_snapshot_text(f.world);
        predict_node_down(&f.prediction, "node1", cases[i].reboots);
        check(&f, cases[i].expected);
        g_autofree char *after = ha_snapshot_text(f.world);
        g_assert_cmpstr(before, ==, after);
    }
}

/* VM 100 is only allowed on node1 and node3, and VM 101 has to leave node3 for it. */
static void
test_disarmed(void)
{
    g_auto(Fixture) f = fixture_new(5, 1, NULL);

    f.world->status->disarm_mode = g_strdup("freeze");
    f.world->status->disarm_state = g_strdup("disarmed");
    for (int reboots = 0; reboots < 2; reboots++) {
        predict_node_down(&f.prediction, "node1", reboots);
        check(&f, "VM 100 will be shut down: HA is disarmed, and starts it only after: ha-manager "
                  "crm-command arm-ha\n");
    }
}

static void
test_partner_moves(void)
{
    static const char *const policies[] = { "migrate", "failover" };

    for (size_t i = 0; i < G_N_ELEMENTS(policies); i++) {
        g_auto(Fixture) f = fixture_new(5, 2, NULL);

        set_policy(&f, policies[i]);
        f.world->rules_text = g_strdup(
            "node-affinity: only\n\tresources vm:100\n\tnodes node1:2,node2:1\n\tstrict 1\n\n"
            "resource-affinity: apart\n\tresources vm:100,vm:101\n\taffinity negative\n\n");
        predict_node_down(&f.prediction, "node1", false);
        g_assert_nonnull(consequence_find(f.prediction.consequences, "vm-migrates", 101));
    }
}

/* HA has yet to bring the two together, on a third node. */
static void
test_partner_follows(void)
{
    g_auto(Fixture) f = fixture_new(5, 2, NULL);

    set_policy(&f, "failover");
    f.world->rules_text =
        g_strdup("resource-affinity: pair\n\tresources vm:100,vm:101\n\taffinity positive\n\n"
                 "node-affinity: home\n\tresources vm:100\n\tnodes node3\n\n");
    predict_node_down(&f.prediction, "node1", false);
    check(&f,
          "VM 100 will be shut down, unless it migrates to node3 in time: the shutdown waits at "
          "most 30 s for its migration\nVM 101 will migrate from node2 to node3\n");

    set_policy(&f, "migrate"); /* waits for all migrations */
    predict_node_down(&f.prediction, "node1", false);
    check(&f, "VM 100 will migrate from node1 to node3\nVM 101 will migrate from node2 to node3\n");
}

#define QUORUM_LOST "The cluster will lose quorum without node2: node3 is down\n"
#define SUSPENDED(vmid) "VM " vmid " will be suspended until the cluster has quorum again\n"

static void
test_quorum(void)
{
    g_auto(Fixture) f = fixture_new(3, 1, NULL);

    predict_node_down(&f.prediction, "node2", true);
    check(&f, "");
    cluster_node(f.world, "node3")->online = false;
    predict_node_down(&f.prediction, "node2", true);
    check(&f, QUORUM_LOST SUSPENDED("100"));

    prediction_release_vm(f.world, cluster_config(f.world, "vm:100"));
    predict_node_down(&f.prediction, "node2", true);
    check(&f, QUORUM_LOST);
}

static void
test_migrated_vm_is_suspended(void)
{
    g_auto(Fixture) f = fixture_new(3, 2, NULL);

    set_policy(&f, "migrate");
    cluster_node(f.world, "node3")->online = false;
    predict_node_down(&f.prediction, "node2", true);
    check(&f, QUORUM_LOST SUSPENDED("100")
                  SUSPENDED("101") "VM 101 will migrate from node2 to node1\n");
}

static void
test_other_node_shuts_down(void)
{
    g_auto(Fixture) f = fixture_new(3, 1, NULL);
    HaLrmStatus *lrm = g_hash_table_lookup(f.world->lrm, "node3");

    lrm->mode = HA_MODE_RESTART;
    lrm->host_goes_down = true;
    predict_node_down(&f.prediction, "node2", true);
    check(&f, QUORUM_LOST SUSPENDED("100"));
}

static void
test_witness(void)
{
    g_auto(Fixture) f = fixture_new(2, 1, NULL);

    predict_node_down(&f.prediction, "node2", true);
    check(&f, "The cluster will lose quorum without node2: the other nodes have too few "
              "votes\n" SUSPENDED("100"));
    f.world->witness = true;
    predict_node_down(&f.prediction, "node2", true);
    check(&f, "VM 100 would not restart if node1 fails while node2 is out of service: no other "
              "node is left\n");
}

static void
test_single_node(void)
{
    g_auto(Fixture) f = fixture_new(1, 1, NULL);

    prediction_release_vm(f.world, cluster_config(f.world, "vm:100"));
    predict_node_down(&f.prediction, "node1", true);
    check(&f, "VM 100 will be shut down until node1 is back: it is not under HA\n");
}

static void
test_without_quorum(void)
{
    g_auto(Fixture) f = fixture_new(3, 1, NULL);

    f.world->quorate = false;
    predict_node_down(&f.prediction, "node1", true);
    check(&f, "The consequences of this action are not fully known: the cluster has no quorum\n"
              "VM 100 will be shut down: no VM starts without quorum\n");
}

static void
test_replica(void)
{
    g_auto(Fixture) f = fixture_new(5, 1, JOB_TO_NODE2);

    give_local_disk(&f, "vm:100", "node2");
    predict_node_down(&f.prediction, "node1", false);
    check(&f, "VM 100 will be shut down, and will start on another node, node2\n"
              "VM 100 would not restart if node2 fails while node1 is out of service: its "
              "replica is on node1\n");
    predict_node_down(&f.prediction, "node2", true);
    check(&f, "VM 100 would not restart if node1 fails while node2 is out of service: its "
              "replica is on node2\n");
    predict_node_down(&f.prediction, "node3", true);
    check(&f, "");

    ((ReplicationJob *)f.jobs->pdata[0])->disabled = true;
    predict_node_down(&f.prediction, "node1", false);
    check(&f, "VM 100 will be shut down until node1 is back: its node has begun to shut down, "
              "and the replica lacks the last writes\n");
}

/* If node1 leaves at once, VM 100 fills node2, and VM 103 starts on node3. If its shutdown takes a
 * while, VM 103 is recovered first, on node2. */
static void
test_order_of_recoveries(void)
{
    g_auto(Fixture) f = fixture_new(3, 4, JOB_TO_NODE2);

    give_local_disk(&f, "vm:100", "node2");
    predict_node_down(&f.prediction, "node1", false);
    JsonObject *replicated = consequence_find(f.prediction.consequences, "vm-restarts", 100);
    JsonObject *shared = consequence_find(f.prediction.consequences, "vm-restarts", 103);
    g_assert_cmpstr(q_json_string(replicated, "target", NULL), ==, "node2");
    g_assert_nonnull(shared);
    g_assert_cmpstr(q_json_string(shared, "target", NULL), ==, NULL);
}

/* ------------------------------------------------------------------ other actions */

#define HOME_RULE "node-affinity: home\n\tresources vm:100\n\tnodes node1\n\tstrict 1\n"

static void
test_maintenance(void)
{
    g_auto(Fixture) f = fixture_new(3, 7, NULL);

    f.world->rules_text = g_strdup(HOME_RULE);
    prediction_release_vm(f.world, cluster_config(f.world, "vm:106"));
    predict_maintenance(&f.prediction, "node1");
    check(&f, "VM 100 will stay on node1: node2, node3: rule 'home' allows only node1\n"
              "VM 106 will stay on node1: it is not under HA\n"
              "VM 103 will migrate from node1 to node2\n");
}

/* All VMs have left node1 for node2. VM 103 is outside HA, and VM 104 was migrated by hand since.
 */
static void
test_maintenance_end(void)
{
    g_auto(Fixture) f = fixture_new(3, 5, NULL);
    g_autoptr(JsonObject) evacuated =
        q_json_parse_object("{\"103\": \"node2\", \"104\": \"node3\"}", -1, NULL);

    for (uint32_t vmid = 100; vmid <= 104; vmid++) {
        g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
        HaConfig *config = cluster_config(f.world, sid);
        HaService *service = cluster_service(f.world, sid);
        char **nodes[] = { &config->node, &config->run->node, &service->node };

        for (size_t i = 0; i < G_N_ELEMENTS(nodes); i++) {
            g_free(*nodes[i]);
            *nodes[i] = g_strdup("node2");
        }
        service->maintenance_node = g_strdup("node1");
        if (vmid >= 103)
            prediction_release_vm(f.world, config);
    }
    g_hash_table_add(f.world->status->requests, g_strdup("node1"));
    g_hash_table_insert(f.world->status->nodes, g_strdup("node1"),
                        GINT_TO_POINTER(HA_NODE_MAINTENANCE));
    ((HaLrmStatus *)g_hash_table_lookup(f.world->lrm, "node1"))->mode = HA_MODE_MAINTENANCE;
    cluster_config(f.world, "vm:101")->failback = false;
    f.world->rules_text =
        g_strdup("node-affinity: away\n\tresources vm:102\n\tnodes node2\n\tstrict 1\n");
    predict_maintenance_end(&f.prediction, "node1", evacuated);
    check(&f, "VM 101 will stay on node2: its failback is off\n"
              "VM 102 will stay on node2: node1: rule 'away' allows only node2\n"
              "VM 100 will migrate from node2 to node1\n"
              "VM 103 will migrate from node2 to node1\n");
    predict_maintenance_end(&f.prediction, "node3", NULL);
    check(&f, "");

    g_autoptr(JsonObject) shut_down = q_json_with_string("104", "");
    g_clear_pointer(&cluster_config(f.world, "vm:104")->run, ha_run_free);
    predict_maintenance_end(&f.prediction, "node2", shut_down);
    check(&f, "VM 104 will start again on node2\n");
}

static void
test_evacuation(void)
{
    g_auto(Fixture) f = fixture_new(5, 1, NULL);
    g_autoptr(JsonNode) plan = q_json_parse("[{\"vmid\": 100, \"ha\": 1, \"target\": \"node2\"}, "
                                            "{\"vmid\": 200, \"reason\": \"a GPU\"}]",
                                            -1, NULL);

    predict_evacuation(&f.prediction,
                       &(PredictedEvacuation){ "node1", q_json_rows(plan), true, true });
    check(&f, "VM 200 will be shut down until node1 is back: a GPU\n"
              "VM 100 will migrate from node1 to node2\n");
}

static void
test_rule(void)
{
    g_auto(Fixture) f = fixture_new(3, 2, NULL);
    g_autoptr(HaWorld) changed = ha_world_copy(f.world);

    changed->rules_text = g_strdup(HOME_RULE);
    predict_change(&f.prediction, changed);
    check(&f, "VM 100 would not restart if node1 fails: its rules leave no node\n");

    /* What is unprotected already is no consequence. */
    f.world->rules_text = g_strdup(HOME_RULE);
    g_free(changed->rules_text);
    changed->rules_text =
        g_strdup(HOME_RULE "\nnode-affinity: away\n\tresources vm:101\n\tnodes node3\n");
    predict_change(&f.prediction, changed);
    check(&f, "VM 101 will migrate from node2 to node3\n");
}

static void
test_rule_of_replicated_vm(void)
{
    g_auto(Fixture) f = fixture_new(3, 1, JOB_TO_NODE2);

    give_local_disk(&f, "vm:100", "node2");
    g_autoptr(HaWorld) changed = ha_world_copy(f.world);
    changed->rules_text = g_strdup("node-affinity: away\n\tresources vm:100\n\tnodes node2\n");
    predict_change(&f.prediction, changed);
    check(&f, "VM 100 will migrate from node1 to node2\n"); /* node1 then has the replica */
    predict_maintenance(&f.prediction, "node1");
    check(&f, "VM 100 will migrate from node1 to node2\n");

    g_free(changed->rules_text);
    changed->rules_text = g_strdup(HOME_RULE);
    predict_change(&f.prediction, changed);
    check(&f, "VM 100 would not restart if node1 fails: its rules leave no node with a replica\n");
}

static void
test_no_return(void)
{
    g_auto(Fixture) f = fixture_new(3, 1, NULL);

    ha_obstacles_add(&cluster_config(f.world, "vm:100")->obstacles, "node1", "no bridge 'vmbr7'",
                     NULL, NULL);
    predict_node_down(&f.prediction, "node1", true);
    check(&f, "VM 100 will not be able to start again: no bridge 'vmbr7'\n"
              "VM 100 will be shut down: the shutdown policy is 'conditional'\n");
    f.world->quorate = false;
    predict_change(&f.prediction, f.world);
    check(&f, "The consequences of this action are not fully known: the cluster has no quorum\n");
}

static void
test_rooms(void)
{
    g_auto(Fixture) f = fixture_new(5, 1, JOB_TO_NODE2);

    for (int i = 1; i <= 4; i++) {
        g_autofree char *name = g_strdup_printf("node%d", i);

        ((HaNode *)ha_world_node(f.world, name))->domain = g_strdup(i <= 2 ? "a" : "b");
    }
    g_autoptr(HaWorld) ruled = ha_world_copy(f.world);
    ruled->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:100\n\tnodes node1,node2\n\tstrict 1\n");
    predict_change(&f.prediction, ruled);
    check(&f, "VM 100 would not restart if failure domain 'a' fails: its rules leave no node\n");

    give_local_disk(&f, "vm:100", "node2");
    ha_copies_add(cluster_config(f.world, "vm:100")->copies, "node4", 4970, 180);
    predict_node_down(&f.prediction, "node2", true);
    check(&f, "");
    predict_node_down(&f.prediction, "node4", true);
    check(&f, "VM 100 would not restart if failure domain 'a' fails while node4 is out of service: "
              "its replica is on node4\n");
    predict_leave(&f.prediction, "node5");
    check(&f, "The cluster would lose quorum if failure domain 'a' fails\n"
              "The cluster would lose quorum if failure domain 'b' fails\n");
}

static void
test_resources(void)
{
    g_auto(Fixture) f = fixture_new(3, 3, NULL);

    give_local_disk(&f, "vm:100", "node2");
    g_autoptr(HaWorld) changed = ha_world_copy(f.world);
    g_hash_table_remove(cluster_config(changed, "vm:100")->copies, "node2");
    prediction_release_vm(changed, cluster_config(changed, "vm:101"));
    cluster_config(changed, "vm:102")->state = HA_REQUEST_STOPPED;
    predict_change(&f.prediction, changed);
    check(&f, "VM 102 will be shut down: HA is requested to stop it\n"
              "VM 101 will not be protected by HA any more\n"
              "VM 100 would not restart if node1 fails: its disk is only on that node\n");
}

static void
test_members(void)
{
    g_auto(Fixture) f = fixture_new(3, 2, JOB_TO_NODE2);
    g_auto(Fixture) alone = fixture_new(1, 1, NULL);

    give_local_disk(&f, "vm:100", "node2");
    predict_leave(&f.prediction, "node2");
    check(&f, "VM 101 will be left on node2, outside the cluster\n"
              "VM 100 would not restart if node1 fails: its disk is only on that node\n"
              "The cluster would lose quorum if node1 or node3 fails\n"
              "VM 100 will not be replicated to node2 any more\n");
    predict_join(&f.prediction, "node4", 1);
    check(&f, "");
    predict_join(&alone.prediction, "node2", 1);
    check(&alone, "The cluster would lose quorum if node2 fails\n");
}

static void
test_jobs(void)
{
    g_auto(Fixture) f = fixture_new(1, 0, JOB_TO_NODE2);
    static const char jobs[] = "vzdump: all\n\tall 1\n\tstorage nas\n\nvzdump: one\n\tvmid 101\n"
                               "\tstorage local\n\nvzdump: off\n\tall 1\n\tenabled 0\n";
    const PreflightVm vms[] = { { 100, "node1" }, { 101, "node1" } };
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(PreflightVm));
    g_autoptr(StorageConfig) with = storage_config_parse("dir: nas\n\tpath /nas\n");
    g_autoptr(StorageConfig) without = storage_config_parse(NULL);

    g_array_append_vals(list, vms, G_N_ELEMENTS(vms));
    preflight_compare_backups(f.prediction.consequences, &(PreflightBackups){ jobs, with },
                              &(PreflightBackups){ jobs, without }, list);
    check(&f, "VM 100 will not be backed up by any job\n"
              "Backup job 'all' will fail without the storage 'nas'\n");
    g_assert_true(preflight_replicates(f.jobs, 100, "node1", "node2"));
    g_assert_true(preflight_replicates(f.jobs, 100, "node2", "node1")); /* after a migration */
    g_assert_false(preflight_replicates(f.jobs, 101, "node1", "node2"));
}

/* ------------------------------------------------------------------ the report */

static void
test_rights(void)
{
    g_auto(Fixture) f = fixture_new(3, 5, NULL);
    const ConsequenceRights owner = { false, false, any_vm, any_storage, GUINT_TO_POINTER(101) };
    const ConsequenceRights auditor = { true, false, any_vm, any_storage, GUINT_TO_POINTER(101) };

    set_policy(&f, "migrate");
    cluster_node(f.world, "node3")->online = false;
    predict_node_down(&f.prediction, "node2", true);
    check_as(&f, &owner,
             "The cluster will lose quorum without node2\n" SUSPENDED(
                 "101") "VM 101 will migrate from node2\n");
    FINDING_ADD(f.prediction.consequences, FINDING_WILL_BE_REFUSED,
                .reason = "VM 100 cannot leave");
    FINDING_ADD(f.prediction.consequences, FINDING_WILL_FAIL_BACKUP_JOB, .job = "a",
                .storage = "b");
    check_as(&f, &auditor, "The action will be refused\n");

    FINDING_ADD(f.prediction.consequences, FINDING_WILL_STOP, .vmid = 100);
    g_autoptr(JsonObject) report = consequences_report(f.prediction.consequences, &owner);
    g_assert_cmpuint(json_array_get_length(q_json_array(report, "consequences")), ==, 0);
    g_assert_cmpstr(q_json_string(report, "severity", ""), ==, "warning");
}

static void
test_warnings(void)
{
    g_autoptr(JsonArray) list = json_array_new();

    FINDING_ADD(list, FINDING_WILL_MIGRATE, .vmid = 99, .node = "node1");
    for (uint32_t vmid = 100; vmid < 125; vmid++)
        FINDING_ADD(list, FINDING_WILL_LOSE_BACKUP, .vmid = vmid);
    g_autoptr(JsonObject) report = consequences_report(list, &root);
    JsonArray *warnings = q_json_array(report, "warnings");

    g_assert_cmpstr(q_json_string(report, "severity", ""), ==, "warning");
    g_assert_false(q_json_bool(report, "partial", true));
    g_assert_cmpuint(json_array_get_length(q_json_array(report, "consequences")), ==, 26);
    g_assert_cmpuint(json_array_get_length(warnings), ==, 11);
    g_assert_true(g_str_has_prefix(q_json_string_at(warnings, 10), "15 more"));
}

int
main(int argc, char **argv)
{
    HaTimingFacts facts = { .nodes = 3, .granularity_ms = -1, .standstill_ms = -1 };

    g_test_init(&argc, &argv, NULL);
    g_assert_true(ha_timing("fast", &facts, &timing, NULL));
    g_test_add_func("/preflight/policies", test_policies);
    g_test_add_func("/preflight/disarmed", test_disarmed);
    g_test_add_func("/preflight/partner-moves", test_partner_moves);
    g_test_add_func("/preflight/partner-follows", test_partner_follows);
    g_test_add_func("/preflight/quorum", test_quorum);
    g_test_add_func("/preflight/migrated-vm-is-suspended", test_migrated_vm_is_suspended);
    g_test_add_func("/preflight/other-node-shuts-down", test_other_node_shuts_down);
    g_test_add_func("/preflight/no-return", test_no_return);
    g_test_add_func("/preflight/rooms", test_rooms);
    g_test_add_func("/preflight/witness", test_witness);
    g_test_add_func("/preflight/single-node", test_single_node);
    g_test_add_func("/preflight/without-quorum", test_without_quorum);
    g_test_add_func("/preflight/replica", test_replica);
    g_test_add_func("/preflight/order-of-recoveries", test_order_of_recoveries);
    g_test_add_func("/preflight/maintenance", test_maintenance);
    g_test_add_func("/preflight/maintenance-end", test_maintenance_end);
    g_test_add_func("/preflight/evacuation", test_evacuation);
    g_test_add_func("/preflight/rule", test_rule);
    g_test_add_func("/preflight/rule-of-replicated-vm", test_rule_of_replicated_vm);
    g_test_add_func("/preflight/resources", test_resources);
    g_test_add_func("/preflight/members", test_members);
    g_test_add_func("/preflight/jobs", test_jobs);
    g_test_add_func("/preflight/rights", test_rights);
    g_test_add_func("/preflight/warnings", test_warnings);
    return g_test_run();
}
