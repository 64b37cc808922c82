#include "ha/core/crm/crm_priv.h"

/*
 * Basic placement with the non-strict rule "vm:111 on node1", on a table from which nodes
 * come and go; each call moves the service.
 */
typedef struct {
    Crm crm;
    HaTiming timing;
    HaEnv env;
    HaRound round;
    HaService *service;
    HaWorld *world;
} Table;

static void
set_nodes(Table *table, const char *const *names, size_t count)
{
    g_clear_pointer(&table->round.usage, ha_usage_free);
    g_ptr_array_set_size(table->round.online, 0);
    for (size_t i = 0; i < count; i++) {
        HaNode *node = g_hash_table_lookup(table->world->nodes, names[i]);
        g_ptr_array_add(table->round.online, node);
    }
    table->round.usage = ha_usage_new(HA_USAGE_BASIC, table->round.online);
}

static Table *
table_new(void)
{
    static const char *const all[] = { "node1", "node2", "node3" };
    Table *table = g_new0(Table, 1);
    g_autoptr(GPtrArray) names = g_ptr_array_new();
    g_autoptr(GPtrArray) rules =
        ha_rules_parse("node-affinity: home\n\tresources vm:111\n\tnodes node1\n", NULL);
    HaConfig *config = g_new0(HaConfig, 1);

    table->world = ha_world_new();
    table->world->datacenter = ha_datacenter_new("fast");
    for (size_t i = 0; i < G_N_ELEMENTS(all); i++) {
        HaNode *node = g_new0(HaNode, 1);
        node->name = g_strdup(all[i]);
        g_hash_table_insert(table->world->nodes, g_strdup(all[i]), node);
        g_ptr_array_add(names, (gpointer)all[i]);
    }
    config->sid = g_strdup("vm:111");
    config->node = g_strdup("node1");
    config->failback = true;
    g_hash_table_insert(table->world->configs, g_strdup("vm:111"), config);
    table->crm.affinity = ha_affinity_new(rules, names);
    table->env.timing = &table->timing;
    table->round = (HaRound){ .crm = &table->crm,
                              .env = &table->env,
                              .world = table->world,
                              .online = g_ptr_array_new(),
                              .changed = g_hash_table_new(g_str_hash, g_str_equal),
                              .modes = g_hash_table_new(g_str_hash, g_str_equal),
                              .status = ha_status_new() };
    table->service = ha_service_new("vm:111", HA_STATE_STARTED, "node1");
    set_nodes(table, all, 3);
    return table;
}

static void
table_free(Table *table)
{
    g_clear_pointer(&table->round.plans, g_hash_table_unref);
    g_free(table->round.content);
    ha_usage_free(table->round.usage);
    ha_affinity_free(table->crm.affinity);
    ha_service_free(table->service);
    ha_status_free(table->round.status);
    g_hash_table_unref(table->round.changed);
    g_hash_table_unref(table->round.modes);
    g_ptr_array_unref(table->round.online);
    ha_world_free(table->world);
    g_free(table);
}

static void
choose(Table *table, HaPreference preference, const char *expected)
{
    table->round.changes++; /* as in a new round */
    const char *node = round_choose(&table->round, table->service, preference);

    g_assert_cmpstr(node, ==, expected);
    g_free(table->service->node);
    table->service->node = g_strdup(expected);
}

static void
test_sequence(void)
{
    static const char *const without1[] = { "node2", "node3" }, *const only3[] = { "node3" },
                             *const without2[] = { "node1", "node3" },
                             *const all[] = { "node1", "node2", "node3" };
    Table *table = table_new();

    choose(table, HA_PREFER_STAY, "node1");
    choose(table, HA_PREFER_NEXT, "node1");
    set_nodes(table, without1, 2);
    choose(table, HA_PREFER_STAY, "node2");
    choose(table, HA_PREFER_NEXT, "node3");
    choose(table, HA_PREFER_NEXT, "node2");
    set_nodes(table, only3, 1);
    choose(table, HA_PREFER_STAY, "node3");
    choose(table, HA_PREFER_NEXT, "node3");
    set_nodes(table, without2, 2);
    choose(table, HA_PREFER_STAY, "node1");
    set_nodes(table, all, 3);
    choose(table, HA_PREFER_STAY, "node1");
    choose(table, HA_PREFER_NEXT, "node1");
    table_free(table);
}

/* With as many services on each, names decide; with fewer somewhere, they do not. */
static void
test_counts(void)
{
    Table *table = table_new();

    g_clear_pointer(&table->crm.affinity, ha_affinity_free);
    choose(table, HA_PREFER_BEST, "node1");
    ha_usage_set(table->round.usage, "vm:1", "node1", NULL, true, NULL);
    choose(table, HA_PREFER_BEST, "node2");
    ha_usage_set(table->round.usage, "vm:2", "node2", "node3", true,
                 NULL); /* a moving one counts twice */
    choose(table, HA_PREFER_BEST, "node1");
    ha_usage_set(table->round.usage, "vm:2", "node1", NULL, true, NULL);
    choose(table, HA_PREFER_BEST, "node2");
    table_free(table);
}

/* Its preferred node is taken by a service to be kept apart: another node that is allowed is better
 * than none. The existing system has none. */
static void
test_taken(void)
{
    static const char text[] = "node-affinity: home\n\tresources vm:111\n\tnodes node1\n\n"
                               "resource-affinity: apart\n\tresources vm:111,vm:112\n"
                               "\taffinity negative\n";
    static const char *const all[] = { "node1", "node2", "node3" };
    Table *table = table_new();
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) names = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(all); i++)
        g_ptr_array_add(names, (gpointer)all[i]);
    ha_affinity_free(table->crm.affinity);
    table->crm.affinity = ha_affinity_new(rules, names);
    g_hash_table_insert(table->round.status->services, g_strdup("vm:112"),
                        ha_service_new("vm:112", HA_STATE_STARTED, "node1"));
    choose(table, HA_PREFER_BEST, "node2");
    table_free(table);
}

/* Two less preferred nodes are left, and it has failed on one of them. */
static void
test_taken_and_failed(void)
{
    static const char text[] = "node-affinity: home\n\tresources vm:111\n\tnodes node1\n\n"
                               "resource-affinity: apart\n\tresources vm:111,vm:112\n"
                               "\taffinity negative\n";
    static const char *const all[] = { "node1", "node2", "node3" };
    Table *table = table_new();
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) names = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(all); i++)
        g_ptr_array_add(names, (gpointer)all[i]);
    ha_affinity_free(table->crm.affinity);
    table->crm.affinity = ha_affinity_new(rules, names);
    g_hash_table_insert(table->round.status->services, g_strdup("vm:112"),
                        ha_service_new("vm:112", HA_STATE_STARTED, "node1"));
    table->service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(table->service->failed_nodes, g_strdup("node2"));
    choose(table, HA_PREFER_NEXT, "node3");
    g_ptr_array_add(table->service->failed_nodes, g_strdup("node3"));
    g_assert_null(round_choose(&table->round, table->service, HA_PREFER_NEXT));
    table_free(table);
}

static void
test_causes(void)
{
    static const char *const all[] = { "node1", "node2", "node3" };
    static const struct {
        const char *rules, *node, *cause;
    } cases[] = {
        { "", "node1", "least-load" },
        { "node-affinity: r\n\tresources vm:111\n\tnodes node2:2,node3:1\n", "node2", "priority" },
        { "node-affinity: r\n\tresources vm:111\n\tnodes node2,node3\n", "node2", "least-load" },
        { "node-affinity: r\n\tresources vm:111\n\tnodes node3\n\tstrict 1\n", "node3",
          "only-node" },
        { "resource-affinity: r\n\tresources vm:111,vm:112\n\taffinity positive\n", "node2",
          "together" },
        { "resource-affinity: r\n\tresources vm:111,vm:112,vm:113\n\taffinity negative\n", "node3",
          "apart" },
    };
    g_autoptr(GPtrArray) names = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(all); i++)
        g_ptr_array_add(names, (gpointer)all[i]);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Table *table = table_new();
        g_autoptr(GPtrArray) rules = ha_rules_parse(cases[i].rules, NULL);
        GHashTable *services = table->round.status->services;
        const char *cause = NULL;

        ha_affinity_free(table->crm.affinity);
        table->crm.affinity = ha_affinity_new(rules, names);
        g_hash_table_insert(services, g_strdup("vm:112"),
                            ha_service_new("vm:112", HA_STATE_STARTED, "node2"));
        g_hash_table_insert(services, g_strdup("vm:113"),
                            ha_service_new("vm:113", HA_STATE_STARTED, "node1"));
        g_assert_cmpstr(round_choose_anew(&table->round, table->service, &cause), ==,
                        cases[i].node);
        g_assert_cmpstr(cause, ==, cases[i].cause);
        table_free(table);
    }
}

/* A node whose memory is promised to others comes last, however few they are. */
static void
test_full(void)
{
    Table *table = table_new();
    HaConfig *config = g_hash_table_lookup(table->world->configs, "vm:111");
    HaConfig big = { .max_mem = 60, .has_static = true },
             small = { .max_mem = 1, .has_static = true };

    g_clear_pointer(&table->crm.affinity, ha_affinity_free);
    config->has_static = true;
    config->max_mem = 40;
    for (guint i = 0; i < table->round.online->len; i++) {
        HaNode *node = table->round.online->pdata[i];
        node->has_capacity = true;
        node->max_cpu = 1;
        node->max_mem = 64;
    }
    set_nodes(table, (const char *const[]){ "node1", "node2" }, 2);
    ha_usage_set(table->round.usage, "vm:1", "node1", NULL, true, &big);
    ha_usage_set(table->round.usage, "vm:2", "node2", NULL, true, &small);
    ha_usage_set(table->round.usage, "vm:3", "node2", NULL, true, &small);
    choose(table, HA_PREFER_BEST, "node2");
    ha_usage_set(table->round.usage, "vm:1", NULL, NULL, true, &big);
    choose(table, HA_PREFER_BEST, "node1");
    table_free(table);
}

/* Where a storage of its is lost it does not go; where it runs already it stays. */
static void
test_lost_storage(void)
{
    static const char *const without1[] = { "node2", "node3" }, *const only2[] = { "node2" };
    Table *table = table_new();
    HaConfig *config = g_hash_table_lookup(table->world->configs, "vm:111");

    config->unfit = g_strsplit("node1 node2", " ", -1);
    config->run = g_new0(HaRun, 1);
    config->run->node = g_strdup("node1");
    g_hash_table_insert(table->round.status->services, g_strdup("vm:111"),
                        ha_service_new("vm:111", HA_STATE_STARTED, "node1"));
    choose(table, HA_PREFER_STAY, "node1");
    config->leaves = g_strsplit("node1", " ", -1); /* storage-loss: relocate */
    choose(table, HA_PREFER_STAY, "node3");
    g_free(table->service->node);
    table->service->node = g_strdup("node1");
    g_clear_pointer(&config->leaves, g_strfreev);
    choose(table, HA_PREFER_STAY, "node1");
    g_clear_pointer(&config->run, ha_run_free); /* it has ended there */
    choose(table, HA_PREFER_STAY, "node3");
    set_nodes(table, without1, 2);
    choose(table, HA_PREFER_STAY, "node3");
    set_nodes(table, only2, 1);
    g_assert_null(round_choose(&table->round, table->service, HA_PREFER_STAY));
    table_free(table);
}

static void
lose_uplinks(Table *table, const char *nodes, int64_t for_ms)
{
    HaConfig *config = g_hash_table_lookup(table->world->configs, "vm:111");

    g_strfreev(config->no_uplink);
    config->no_uplink = g_strsplit(nodes, " ", -1);
    round_note_uplinks(&table->round);
    table->round.now_ms += for_ms;
    round_note_uplinks(&table->round);
}

static void
test_lost_uplink(void)
{
    Table *table = table_new();
    HaConfig *config = g_hash_table_lookup(table->world->configs, "vm:111");

    g_hash_table_insert(table->round.status->services, g_strdup("vm:111"),
                        ha_service_new("vm:111", HA_STATE_STARTED, "node1"));
    g_hash_table_insert(table->round.status->nodes, g_strdup("node1"),
                        GINT_TO_POINTER(HA_NODE_ONLINE));
    lose_uplinks(table, "node1", 60000);
    choose(table, HA_PREFER_STAY, "node1"); /* by default it stays */
    config->follows_uplink = true;
    lose_uplinks(table, "node1 node2 node3", 60000);
    choose(table, HA_PREFER_STAY, "node1");
    lose_uplinks(table, "node1 node2", 5000); /* the others may be about to return */
    choose(table, HA_PREFER_STAY, "node1");
    lose_uplinks(table, "node1 node2", 5000);
    choose(table, HA_PREFER_STAY, "node3");

    config->follows_uplink = false;
    ha_status_service(table->round.status, "vm:111")->state = HA_STATE_RECOVERY;
    table->service->state = HA_STATE_RECOVERY;
    lose_uplinks(table, "node1 node3", 0);
    choose(table, HA_PREFER_BEST, "node2");
    lose_uplinks(table, "node1 node2 node3", 0); /* better than not at all */
    choose(table, HA_PREFER_BEST, "node1");
    table_free(table);
}

static void
test_about_to_leave(void)
{
    Table *table = table_new();

    g_hash_table_insert(table->round.modes, (gpointer) "node1",
                        GINT_TO_POINTER(HA_MODE_RESTART + 1));
    g_hash_table_insert(table->round.status->services, g_strdup("vm:111"),
                        ha_service_new("vm:111", HA_STATE_RECOVERY, "node2"));
    table->service->state = HA_STATE_RECOVERY;
    choose(table, HA_PREFER_BEST, "node2"); /* though it likes node1 best */
    table_free(table);
}

/* While there are legacy groups, what counts is who is in them, not that a round has begun. */
static void
test_rules_are_read_once(void)
{
    Table *table = table_new();
    HaRound *round = &table->round;
    HaConfig *config = g_hash_table_lookup(table->world->configs, "vm:111");

    for (int i = 1; i <= 3; i++)
        g_hash_table_insert(round->status->nodes, g_strdup_printf("node%d", i),
                            GINT_TO_POINTER(HA_NODE_ONLINE));
    round->groups_text = "group: g\n\tnodes node2\n";
    round_compile_rules(round);
    const HaAffinity *compiled = table->crm.affinity;
    round_compile_rules(round);
    g_assert_true(table->crm.affinity == compiled);
    choose(table, HA_PREFER_STAY, "node1");

    config->group = g_strdup("g");
    table->world->resources_version++;
    round_compile_rules(round);
    choose(table, HA_PREFER_STAY, "node2");
    g_free(table->crm.rules_text);
    g_free(table->crm.groups_text);
    table_free(table);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/placement/sequence", test_sequence);
    g_test_add_func("/ha/core/placement/counts", test_counts);
    g_test_add_func("/ha/core/placement/lost-storage", test_lost_storage);
    g_test_add_func("/ha/core/placement/lost-uplink", test_lost_uplink);
    g_test_add_func("/ha/core/placement/taken", test_taken);
    g_test_add_func("/ha/core/placement/taken-and-failed", test_taken_and_failed);
    g_test_add_func("/ha/core/placement/full", test_full);
    g_test_add_func("/ha/core/placement/about-to-leave", test_about_to_leave);
    g_test_add_func("/ha/core/placement/rules-are-read-once", test_rules_are_read_once);
    g_test_add_func("/ha/core/placement/causes", test_causes);
    return g_test_run();
}
