#include <string.h>
#include "cluster.h"
#include "ha/core/insight/explain.h"
#include "ha/core/model/ends.h"

static HaTiming timing;

static JsonObject *
explain(HaWorld *world, const char *sid, GHashTable *left)
{
    HaExplainFacts facts = { .lease_left = left, .node = "node1" };
    g_autoptr(GError) error = NULL;
    JsonObject *answer = ha_explain(world, &timing, sid, &facts, &error);

    g_assert_no_error(error);
    return answer;
}

static const char *
verdict(JsonObject *answer, const char *node, const char *what)
{
    JsonArray *nodes = q_json_array(answer, "nodes");

    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *row = json_array_get_object_element(nodes, i);
        if (g_str_equal(q_json_string(row, "node", ""), node))
            return q_json_string(row, what, NULL);
    }
    return NULL;
}

/* All of "why", or all that is waited for, in one text. */
static char *
all(JsonObject *answer, const char *which)
{
    JsonArray *rows = q_json_array(answer, which);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        const char *text = g_str_equal(which, "why")
                               ? json_array_get_string_element(rows, i)
                               : q_json_string(json_array_get_object_element(rows, i), "what", "");
        g_string_append_printf(out, "%s\n", text);
    }
    return g_string_free(out, FALSE);
}

static void
has(JsonObject *answer, const char *which, const char *text)
{
    g_autofree char *said = all(answer, which);

    if (strstr(said, text) == NULL)
        g_error("'%s' is not in:\n%s", text, said);
}

static void
hold_manager_lease(HaWorld *world)
{
    HaLeaseView *lease = g_new0(HaLeaseView, 1);

    *lease = (HaLeaseView){ HA_LEASE_HELD, g_strdup("node1"), g_strdup("boot"), { 1, 9 } };
    g_hash_table_insert(world->leases, g_strdup(HA_MANAGER_LEASE), lease);
}

static void
test_runs(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    hold_manager_lease(world);
    g_autoptr(JsonObject) answer = explain(world, "vm:100", NULL);

    g_assert_cmpstr(q_json_string(answer, "next", ""), ==, "node1");
    has(answer, "why", "it runs on node1");
    g_assert_cmpuint(json_array_get_length(q_json_array(answer, "waits")), ==, 0);
    g_assert_cmpstr(verdict(answer, "node1", "verdict"), ==, "chosen");
    g_assert_cmpstr(verdict(answer, "node2", "verdict"), ==, "usable");
}

/* Its node is away: what is waited for, and until when. */
static void
test_lost(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_autoptr(GHashTable) left = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    int64_t ms = 2149;
    hold_manager_lease(world);
    g_hash_table_insert(left, g_strdup("ha_agent_node3_lock"), g_memdup2(&ms, sizeof ms));
    cluster_node(world, "node3")->online = false;
    g_autoptr(JsonObject) answer = explain(world, "vm:102", left);

    has(answer, "waits", "fence of node3: lease expires in 2.1 s");
    JsonObject *row = json_array_get_object_element(q_json_array(answer, "waits"), 0);
    g_assert_cmpint(q_json_int(row, "left_ms", 0), ==, ms);
    g_assert_cmpstr(verdict(answer, "node3", "verdict"), ==, "offline");
    cluster_service(world, "vm:102")->state = HA_STATE_FENCE;
    HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node3_lock");
    lease->times.lapse_ms = 8650;
    g_autoptr(JsonObject) unknown = explain(world, "vm:102", NULL);
    has(unknown, "waits", "fence of node3: its lease of at most 8.7 s");
}

static void
test_rules(void)
{
    g_autoptr(HaWorld) world = cluster_new(4, 8);
    hold_manager_lease(world);
    world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:100\n\tnodes node1:2,node2:1\n"
                 "\tstrict 1\n"
                 "resource-affinity: apart\n\tresources vm:101,vm:102\n"
                 "\taffinity negative\n"
                 "resource-affinity: pair\n\tresources vm:103,vm:107\n"
                 "\taffinity positive\n"
                 "resource-affinity: alone\n\tresources vm:104\n"
                 "\taffinity positive\n"
                 "node-affinity: off\n\tresources vm:104\n\tnodes node4\n"
                 "\tdisable 1\n");
    g_autoptr(JsonObject) home = explain(world, "vm:100", NULL);
    g_assert_cmpstr(verdict(home, "node2", "text"), ==,
                    "rule 'home' gives it priority 1, and node1 has 2");
    g_assert_cmpstr(verdict(home, "node3", "text"), ==, "rule 'home' allows only node1, node2");
    has(home, "why", "rule 'home' (node affinity) is in force");
    g_autoptr(JsonObject) apart = explain(world, "vm:101", NULL);
    g_assert_cmpstr(verdict(apart, "node3", "text"), ==,
                    "rule 'apart' keeps it separate from vm:102, which is there");
    g_autoptr(JsonObject) pair = explain(world, "vm:103", NULL);
    g_assert_cmpstr(verdict(pair, "node1", "text"), ==,
                    "rule 'pair' keeps it with vm:107, which is on node4");
    g_autoptr(JsonObject) alone = explain(world, "vm:104", NULL);
    has(alone, "why", "rule 'alone' (keep together) is not in force: ");
    has(alone, "why", "rule 'off' (node affinity) is disabled");
}

static void
test_nodes(void)
{
    g_autoptr(HaWorld) world = cluster_new(5, 5);
    HaService *service = cluster_service(world, "vm:100");
    hold_manager_lease(world);
    g_hash_table_insert(world->status->nodes, g_strdup("node2"),
                        GINT_TO_POINTER(HA_NODE_MAINTENANCE));
    ((HaLrmStatus *)g_hash_table_lookup(world->lrm, "node2"))->mode = HA_MODE_MAINTENANCE;
    cluster_config(world, "vm:102")->max_mem = 63.5 * GIB;
    service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(service->failed_nodes, g_strdup("node4"));
    g_autoptr(JsonObject) answer = explain(world, "vm:100", NULL);

    g_assert_cmpstr(verdict(answer, "node2", "text"), ==, "in maintenance");
    g_assert_cmpstr(verdict(answer, "node3", "text"), ==, "it needs 2.0 GiB, 0.5 GiB are left");
    g_assert_cmpstr(verdict(answer, "node4", "text"), ==, "a start failed there");
    HaExplainFacts facts = { .node = "node1" };
    cluster_config(world, "vm:100")->copies = ha_copies_new();
    g_autoptr(JsonObject) bound = ha_explain(world, &timing, "vm:100", &facts, NULL);
    g_assert_cmpstr(verdict(bound, "node5", "verdict"), ==, "no-replica");
}

/* Every state says something, with and without a configuration, a master and quorum. */
static void
test_every_state(void)
{
    for (int state = HA_STATE_STOPPED; state < HA_STATES; state++) {
        for (int bits = 0; bits < 8; bits++) {
            g_autoptr(HaWorld) world = cluster_new(3, 3);
            HaService *service = cluster_service(world, "vm:100");
            service->state = state;
            service->target = g_strdup("node2");
            if (bits & 1)
                g_hash_table_remove(world->configs, "vm:100");
            world->quorate = !(bits & 2);
            cluster_node(world, "node1")->online = !(bits & 4);
            g_autoptr(JsonObject) answer = explain(world, "vm:100", NULL);
            g_assert_cmpuint(json_array_get_length(q_json_array(answer, "why")), >, 0);
            has(answer, "waits", bits & 2 ? "quorum" : "a master");
            g_assert_cmpuint(json_array_get_length(q_json_array(answer, "nodes")), ==, 3);
            g_assert_cmpint(g_str_equal(verdict(answer, "node2", "verdict"), "unknown"), ==,
                            !world->quorate);
        }
    }
}

/* Given to a node, not started yet: what that waits for. */
static void
test_not_started(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    HaConfig *config = cluster_config(world, "vm:100");
    HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node1_lock");

    hold_manager_lease(world);
    g_free(config->run->boot);
    config->run->boot =
        g_strdup("before"); /* power was lost everywhere: the status says "running" */
    g_clear_pointer(&cluster_config(world, "vm:101")->run, ha_run_free);
    config->depends = g_strsplit("vm:101", ",", -1);
    g_autoptr(JsonObject) depends = explain(world, "vm:100", NULL);
    has(depends, "waits", "vm:101 to be up, which it depends on, for 600 s at most");
    g_clear_pointer(&config->depends, g_strfreev);
    config->order = 2;
    cluster_config(world, "vm:101")->order = 1;
    g_autoptr(JsonObject) order = explain(world, "vm:100", NULL);
    has(order, "waits", "vm:101 to be up, which is earlier in the start order, for 120 s at most");

    cluster_node(world, "node1")->refusal = g_strdup("no watchdog device");
    lease->state = HA_LEASE_FREE;
    g_autoptr(JsonObject) refused = explain(world, "vm:100", NULL);
    has(refused, "waits", "node1 to take part in HA again: no watchdog device");
    g_assert_cmpstr(verdict(refused, "node1", "text"), ==,
                    "chosen despite: takes no part in HA: no watchdog device");
}

static void
test_ignored(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);

    g_hash_table_remove(world->status->services, "vm:100");
    cluster_config(world, "vm:100")->state = HA_REQUEST_IGNORED;
    g_autoptr(JsonObject) answer = explain(world, "vm:100", NULL);
    g_assert_cmpstr(q_json_string(answer, "node", ""), ==, "node1");
}

static void
test_unknown(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 1);
    HaExplainFacts facts = { 0 };
    g_autoptr(GError) error = NULL;

    g_assert_null(ha_explain(world, &timing, "vm:999", &facts, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

static void
test_home(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    HaService *service = cluster_service(world, "vm:100");

    hold_manager_lease(world);
    service->maintenance_node = g_strdup("node2");
    g_hash_table_insert(world->status->nodes, g_strdup("node2"),
                        GINT_TO_POINTER(HA_NODE_MAINTENANCE));
    JsonObject *answer = explain(world, "vm:100", NULL);
    has(answer, "why", "it came from node2, which is in maintenance; it returns afterwards");
    json_object_unref(answer);

    cluster_node(world, "node2")->online = false; /* shut down, with the policy to move guests */
    answer = explain(world, "vm:100", NULL);
    has(answer, "why", "it came from node2, which is offline; it returns when that node is back");
    json_object_unref(answer);
    cluster_node(world, "node2")->online = true;

    g_hash_table_insert(world->status->nodes, g_strdup("node2"), GINT_TO_POINTER(HA_NODE_ONLINE));
    service->own_move = g_new0(HaOwnMove, 1);
    *service->own_move = (HaOwnMove){ g_strdup("node2"), 3, 120, g_strdup("no room") };
    world->wall_s = 100;
    answer = explain(world, "vm:100", NULL);
    has(answer, "why", "it came from node2, whose maintenance is over");
    has(answer, "waits",
        "the next attempt to migrate it to node2, in 20 s; 3 failed, the last one: no room");
    json_object_unref(answer);
}

static void
test_ends(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, "node1");
    HaService *service = cluster_service(world, "vm:100");

    hold_manager_lease(world);
    world->wall_s = 5000;
    ha_lrm_status_set(lrm, service->uid, "vm:100", HA_STATE_STARTED, HA_RC_OK, NULL);
    for (int i = 0; i < 5; i++)
        ha_ends_note(g_hash_table_lookup(lrm->results, service->uid), 4994 + i);
    JsonObject *answer = explain(world, "vm:100", NULL);
    has(answer, "why", "it ended 5 times in the last 10 minutes, last 2 s ago");
    g_assert_cmpuint(json_array_get_length(q_json_array(answer, "waits")), ==, 0);
    json_object_unref(answer);
    g_clear_pointer(&cluster_config(world, "vm:100")->run, ha_run_free);
    answer = explain(world, "vm:100", NULL);
    has(answer, "waits", "its next start, in 2 s");
    json_object_unref(answer);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    g_test_add_func("/ha/core/explain/runs", test_runs);
    g_test_add_func("/ha/core/explain/lost", test_lost);
    g_test_add_func("/ha/core/explain/rules", test_rules);
    g_test_add_func("/ha/core/explain/nodes", test_nodes);
    g_test_add_func("/ha/core/explain/home", test_home);
    g_test_add_func("/ha/core/explain/every-state", test_every_state);
    g_test_add_func("/ha/core/explain/unknown", test_unknown);
    g_test_add_func("/ha/core/explain/not-started", test_not_started);
    g_test_add_func("/ha/core/explain/ignored", test_ignored);
    g_test_add_func("/ha/core/explain/ends", test_ends);
    return g_test_run();
}
