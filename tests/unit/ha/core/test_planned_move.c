#include <string.h>
#include "cluster.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/trial.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/placement/planned_move_priv.h"

/* Planned moves, by the real CRM. Of six VMs with 2 GiB each, 100 and 103 are on node1. */

#define HOME "node-affinity: home\n\tresources vm:100\n\tnodes node2:10\n\n"
#define ONLY "node-affinity: only\n\tresources vm:100\n\tnodes node2\n\tstrict 1\n\n"
#define PAIR "resource-affinity: pair\n\tresources vm:100,vm:103\n\taffinity positive\n\n"
#define APART "resource-affinity: apart\n\tresources vm:100,vm:103\n\taffinity negative\n\n"
#define AWAY "node-affinity: away\n\tresources vm:103\n\tnodes node3:10\n\n"
#define EMPTY "enable-node-maintenance node1"

static HaTiming timing;

/* The node has measured that with the VMs that are on it now. */
static void
measure(HaWorld *world, const char *node, double free_gib)
{
    HaFreeMemory *memory = &cluster_node(world, node)->free_memory;
    g_autofree const HaConfig **configs = q_sorted_values(world->configs);

    ha_free_memory_clear(memory);
    *memory = (HaFreeMemory){ g_hash_table_new(NULL, NULL), free_gib * GIB };
    for (guint i = 0; configs[i] != NULL; i++) {
        if (g_str_equal(configs[i]->node, node)) {
            g_hash_table_add(memory->vmids, GUINT_TO_POINTER(ha_sid_vmid(configs[i]->sid)));
        }
    }
}

static HaWorld *
world_new(double node2_gib, double node3_gib)
{
    HaWorld *world = cluster_new(3, 6);

    measure(world, "node2", node2_gib);
    measure(world, "node3", node3_gib);
    return world;
}

/* @nodes: of VMs 100 and 103, a digit each. Both must be started there. */
static void
assert_nodes(HaTrial *trial, const char *nodes)
{
    g_assert_true(ha_trial_run(trial));
    const HaService *first = cluster_service(ha_trial_world(trial), "vm:100");
    const HaService *second = cluster_service(ha_trial_world(trial), "vm:103");
    char found[] = { first->node[4], second->node[4], '\0' };

    g_assert_cmpstr(found, ==, nodes);
    g_assert_true(first->state == HA_STATE_STARTED && second->state == HA_STATE_STARTED);
}

static void
assert_wait(HaTrial *trial, const char *reason, const char *part)
{
    g_autoptr(JsonObject) answer = ha_explain(ha_trial_world(trial), &timing, "vm:100",
                                              &(HaExplainFacts){ .node = "node1" }, NULL);
    g_autofree char *text = q_json_object_text(answer, Q_JSON_COMPACT);
    g_autofree char *member = g_strdup_printf("\"reason\":\"%s\"", reason);

    g_test_message("%s", text);
    g_assert_nonnull(strstr(text, member));
    g_assert_nonnull(strstr(text, part));
}

static HaTrial *
trial_new(HaWorld *world, const char *rules, const char *command)
{
    HaTrial *trial = ha_trial_new(world, &timing);

    ha_trial_set_rules(trial, rules);
    if (command != NULL) {
        ha_trial_command(trial, command);
    }
    return trial;
}

static void
test_memory(void)
{
    /* clang-format off */
    static const struct {
        const char *rules, *command;
        double node2_gib, node3_gib;
        const char *nodes;
    } cases[] = {
        { NULL,  EMPTY, 1, 1, "11" },
        { NULL,  EMPTY, 3, 1, "21" }, /* the move of the same round counts */
        { NULL,  EMPTY, 1, 4, "33" },
        { PAIR,  EMPTY, 3, 3, "11" },
        { PAIR,  EMPTY, 3, 4, "33" },
        { HOME,  EMPTY, 1, 2, "31" },
        { HOME,  NULL,  1, 9, "11" },
        { HOME,  NULL,  2, 9, "21" },
        { ONLY,  NULL,  1, 9, "11" },
        { APART, NULL,  1, 1, "11" },
        { APART, NULL,  1, 2, "31" },
        { NULL,  "migrate vm:100 node2", 1, 1, "21" }, /* an administrator may */
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(HaWorld) world = world_new(cases[i].node2_gib, cases[i].node3_gib);
        g_autoptr(HaTrial) trial = trial_new(world, cases[i].rules, cases[i].command);

        assert_nodes(trial, cases[i].nodes);
        if (cases[i].nodes[0] == '1') {
            assert_wait(trial, "move-memory", "not enough free memory");
            measure(ha_trial_world(trial), "node2", 4);
            g_assert_true(ha_trial_run(trial));
            g_assert_cmpstr(cluster_service(ha_trial_world(trial), "vm:100")->node, ==, "node2");
        }
    }
}

static void
test_arrivals_count(void)
{
    g_autoptr(HaWorld) world = world_new(3, 0);
    g_autoptr(HaTrial) trial = trial_new(world, NULL, EMPTY);

    g_hash_table_remove(cluster_node(ha_trial_world(trial), "node2")->free_memory.vmids,
                        GUINT_TO_POINTER(101));
    assert_nodes(trial, "11");

    /* A VM in `error` has no process that could be missing from the measurement. */
    cluster_service(ha_trial_world(trial), "vm:101")->state = HA_STATE_ERROR;
    g_clear_pointer(&cluster_config(ha_trial_world(trial), "vm:101")->run, ha_run_free);
    assert_nodes(trial, "21");
}

static void
test_largest_first(void)
{
    g_autoptr(HaWorld) world = world_new(8, 2);

    cluster_config(world, "vm:103")->max_mem = 8 * GIB;
    g_autoptr(HaTrial) trial = trial_new(world, NULL, EMPTY);
    assert_nodes(trial, "32");
}

/* The VMs of node2 and node3 have more memory than these nodes, and use little of it. */
static void
test_overcommitted_hosts(void)
{
    g_autoptr(HaWorld) world = world_new(2, 2);

    cluster_config(world, "vm:101")->max_mem = cluster_config(world, "vm:102")->max_mem = 99 * GIB;
    g_autoptr(HaTrial) allowed = trial_new(world, NULL, EMPTY);
    assert_nodes(allowed, "23");

    world->datacenter->holds_for_memory = true;
    g_autoptr(HaTrial) forbidden = trial_new(world, NULL, EMPTY);
    assert_nodes(forbidden, "11");
    assert_wait(forbidden, "move-memory", "overcommit=0");
}

static void
test_recovery_is_not_planned(void)
{
    g_autoptr(HaWorld) world = world_new(0, 0);
    g_autoptr(HaTrial) trial = trial_new(world, NULL, NULL);

    ha_trial_fail(trial, "node1");
    assert_nodes(trial, "23");
}

static void
test_locks(void)
{
    /* clang-format off */
    static const struct {
        const char *rules, *command, *sid, *lock;
        const char *during, *after;
    } cases[] = {
        { NULL, EMPTY, "vm:100", "backup",   "12", "32" },
        { NULL, EMPTY, "vm:100", "snapshot", "12", "32" },
        { PAIR, EMPTY, "vm:103", "backup",   "11", "22" },
        { HOME, NULL,  "vm:100", "backup",   "11", "21" },
        { HOME PAIR, NULL, "vm:100", "backup", "11", "22" },
        { HOME PAIR, NULL, "vm:103", "backup", "11", "22" },
        { ONLY, NULL,  "vm:100", "backup",   "11", "21" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(HaWorld) world = world_new(9, 9);

        cluster_config(world, cases[i].sid)->lock = g_strdup(cases[i].lock);
        g_autoptr(HaTrial) trial = trial_new(world, cases[i].rules, cases[i].command);
        assert_nodes(trial, cases[i].during);
        assert_wait(trial, g_str_equal(cases[i].sid, "vm:100") ? "lock" : "obstacle",
                    cases[i].lock);
        g_clear_pointer(&cluster_config(ha_trial_world(trial), cases[i].sid)->lock, g_free);
        assert_nodes(trial, cases[i].after);
    }
}

/* VM 103 has to leave node2 before VM 100 can fail back to it. */
static void
test_locked_separate_partner(void)
{
    static const char *const rules[] = {
        HOME APART AWAY,
        ONLY APART AWAY,
        ONLY APART,
        HOME AWAY "resource-affinity: apart\n\tresources vm:100,vm:103\n\taffinity negative\n"
                  "\tstrict 0\n\n",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++) {
        g_test_message("case %zu", i);
        g_autoptr(HaWorld) world = cluster_new(3, 6);
        g_autoptr(HaTrial) trial = trial_new(world, NULL, "migrate vm:103 node2");

        assert_nodes(trial, "12");
        HaConfig *partner = cluster_config(ha_trial_world(trial), "vm:103");
        partner->lock = g_strdup("backup");
        ha_trial_set_rules(trial, rules[i]);
        assert_nodes(trial, "12");
        assert_wait(trial, "obstacle", "vm:103, which has to move too, is locked (backup)");
        g_clear_pointer(&partner->lock, g_free);
        g_assert_true(ha_trial_run(trial));
        g_assert_cmpstr(cluster_service(ha_trial_world(trial), "vm:100")->node, ==, "node2");
        g_assert_cmpstr(cluster_service(ha_trial_world(trial), "vm:103")->node, !=, "node2");
    }
}

static void
test_shutdown_cancels_backup(void)
{
    g_autoptr(HaWorld) world = world_new(9, 9);

    cluster_config(world, "vm:100")->lock = g_strdup("backup");
    cluster_config(world, "vm:103")->lock = g_strdup("snapshot");
    ((HaLrmStatus *)g_hash_table_lookup(world->lrm, "node1"))->mode = HA_MODE_MAINTENANCE;
    g_autoptr(HaTrial) trial = trial_new(world, NULL, NULL);
    assert_nodes(trial, "21");
}

/* The LRM and a backup that begins meanwhile read this option. */
static void
test_move_is_marked_optional(void)
{
    g_autoptr(HaWorld) world = world_new(9, 9);

    cluster_node(world, "node1")->readiness.lrm_fault = g_strdup("it hangs");
    g_autoptr(HaTrial) trial = trial_new(world, HOME, NULL);
    ha_trial_run(trial);
    const HaService *service = cluster_service(ha_trial_world(trial), "vm:100");
    g_assert_cmpint(service->state, ==, HA_STATE_MIGRATE);
    g_assert_cmpstr(service->options, ==, HA_MOVE_OPTIONAL);
    g_assert_null(service->command_node);
}

static void
test_what_if(void)
{
    static const char *const node1[] = { "node1", NULL };
    g_autoptr(HaWorld) world = world_new(1, 3);

    cluster_config(world, "vm:100")->lock = g_strdup("backup");
    cluster_config(world, "vm:103")->max_mem = 4 * GIB;
    g_autoptr(JsonObject) answer =
        ha_what_if(world, &timing, &(HaQuestion){ .maintenance = node1 }, NULL);
    JsonObject *move = json_array_get_object_element(q_json_array(answer, "moves"), 0);
    JsonObject *stays = json_array_get_object_element(q_json_array(answer, "staying"), 0);
    g_autofree char *reasons = q_json_object_text(stays, Q_JSON_COMPACT);

    g_assert_cmpstr(q_json_string(move, "to", ""), ==, "node3");
    g_assert_cmpstr(q_json_string(move, "warning", ""), ==,
                    "the migration waits while it is locked (backup)");
    g_assert_cmpstr(q_json_string(stays, "sid", ""), ==, "vm:103");
    g_assert_nonnull(strstr(reasons, "it needs 4096 MiB, 1024 MiB are left"));

    g_autoptr(JsonObject) dry_run =
        ha_what_if(world, &timing, &(HaQuestion){ .rules_text = ONLY }, NULL);
    stays = json_array_get_object_element(q_json_array(dry_run, "staying"), 0);
    g_assert_cmpstr(q_json_string(stays, "sid", ""), ==, "vm:100");
}

static void
test_published_figure(void)
{
    g_assert_cmpint(ha_free_memory_to_publish(0, 500, 1280), ==, 490);
    g_assert_cmpint(ha_free_memory_to_publish(490, 510, 1280), ==, 490);
    g_assert_cmpint(ha_free_memory_to_publish(490, 511, 1280), ==, 501);
    g_assert_cmpint(ha_free_memory_to_publish(490, 489, 1280), ==, 479);
    g_assert_cmpint(ha_free_memory_to_publish(490, 3, 1280), ==, 0);

    g_autoptr(HaWorld) world = world_new(1, 3);
    g_autofree char *text = ha_free_memory_text(&cluster_node(world, "node2")->free_memory);
    g_autoptr(JsonObject) object = q_json_parse_object(text, -1, NULL);
    HaFreeMemory parsed = ha_free_memory_parse(object);

    g_assert_cmpstr(text, ==, "{\"bytes\":1073741824,\"vms\":[101,104]}");
    g_assert_true(parsed.bytes == GIB && ha_free_memory_includes(&parsed, 104));
    ha_free_memory_clear(&parsed);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    g_test_add_func("/ha/core/planned-move/memory", test_memory);
    g_test_add_func("/ha/core/planned-move/arrivals-count", test_arrivals_count);
    g_test_add_func("/ha/core/planned-move/largest-first", test_largest_first);
    g_test_add_func("/ha/core/planned-move/overcommitted-hosts", test_overcommitted_hosts);
    g_test_add_func("/ha/core/planned-move/recovery", test_recovery_is_not_planned);
    g_test_add_func("/ha/core/planned-move/locks", test_locks);
    g_test_add_func("/ha/core/planned-move/locked-separate-partner", test_locked_separate_partner);
    g_test_add_func("/ha/core/planned-move/shutdown", test_shutdown_cancels_backup);
    g_test_add_func("/ha/core/planned-move/optional", test_move_is_marked_optional);
    g_test_add_func("/ha/core/planned-move/what-if", test_what_if);
    g_test_add_func("/ha/core/planned-move/published-figure", test_published_figure);
    return g_test_run();
}
