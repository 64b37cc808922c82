#include "ha/core/rules/rules.h"

static GPtrArray *
node_names(void)
{
    static const char *const names[] = { "node1", "node2", "node3" };
    GPtrArray *nodes = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        g_ptr_array_add(nodes, (gpointer)names[i]);
    return nodes;
}

static void
test_bad_sections(void)
{
    static const char text[] =
        "node-affinity: ok\n\tresources vm:1\n\tnodes node1\n\n"
        "node-affinity: no-nodes\n\tresources vm:1\n\n"
        "node-affinity: bad-priority\n\tresources vm:1\n\tnodes node1:x\n\n"
        "resource-affinity: bad-word\n\tresources vm:1,vm:2\n\taffinity maybe\n\n"
        "odd: type\n\tresources vm:1\n";
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, warnings);

    g_assert_cmpuint(rules->len, ==, 1);
    g_assert_cmpuint(warnings->len, ==, 4);
}

/* Two sections of one name: the first counts, or one id would stand for two things. */
static void
test_same_id(void)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) rules =
        ha_rules_parse("node-affinity: home\n\tresources vm:1\n\tnodes node1\n\n"
                       "resource-affinity: home\n\tresources vm:1,vm:2\n\taffinity negative\n",
                       warnings);

    g_assert_cmpuint(rules->len, ==, 1);
    g_assert_cmpint(((HaRule *)rules->pdata[0])->type, ==, HA_RULE_NODE);
    g_assert_cmpuint(warnings->len, ==, 1);
}

/* A rule that is off neither counts nor goes away. */
static void
test_disabled(void)
{
    g_autoptr(GPtrArray) nodes = node_names();
    g_autoptr(GPtrArray) rules = ha_rules_parse(
        "node-affinity: off\n\tresources vm:1\n\tnodes node1\n\tstrict 1\n\tdisable\n", NULL);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);

    g_assert_cmpuint(rules->len, ==, 1);
    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_null(ha_affinity_nodes(affinity, "vm:1"));
    g_autoptr(GPtrArray) on =
        ha_rules_parse("node-affinity: on\n\tresources 1\n\tnodes node1\n\tdisable 0\n", NULL);
    g_assert_false(((HaRule *)on->pdata[0])->disabled);
    g_assert_cmpstr(((HaRule *)on->pdata[0])->resources->pdata[0], ==, "vm:1"); /* as commands do */
}

/* Without `strict` every other node is allowed, at the end of the line. */
static void
test_priorities(void)
{
    g_autoptr(GPtrArray) nodes = node_names();
    g_autoptr(GPtrArray) rules =
        ha_rules_parse("node-affinity: a\n\tresources vm:1\n\tnodes node2:5\n", NULL);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);
    GHashTable *priorities = ha_affinity_nodes(affinity, "vm:1");

    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_cmpint(GPOINTER_TO_INT(g_hash_table_lookup(priorities, "node2")), ==, 5);
    g_assert_cmpint(GPOINTER_TO_INT(g_hash_table_lookup(priorities, "node1")), ==, -1);
    g_assert_cmpuint(g_hash_table_size(priorities), ==, 3);
}

/* What is apart from one of those together is apart from all of them. */
static void
test_implied(void)
{
    g_autoptr(GPtrArray) nodes = node_names();
    g_autoptr(GPtrArray) rules =
        ha_rules_parse("resource-affinity: t\n\tresources vm:1,vm:2\n\taffinity positive\n\n"
                       "resource-affinity: s\n\tresources vm:2,vm:3\n\taffinity negative\n",
                       NULL);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);

    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_cmpuint(ha_affinity_apart(affinity, "vm:3")->len, ==, 2);
    g_assert_cmpstr(ha_affinity_apart(affinity, "vm:1")->pdata[0], ==, "vm:3");
}

static guint
count_problems(const char *text)
{
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) nodes = node_names();

    g_ptr_array_add(nodes, (char *)"node4");
    g_autoptr(GPtrArray) problems = ha_rules_check(rules, nodes);
    return problems->len;
}

/* Two groups that a third rule joins are one: what contradicts the whole is found. */
static void
test_joined_groups(void)
{
    static const char text[] =
        "resource-affinity: a\n\tresources vm:1,vm:5\n\taffinity positive\n\n"
        "resource-affinity: b\n\tresources vm:2,vm:6\n\taffinity positive\n\n"
        "resource-affinity: c\n\tresources vm:5,vm:6\n\taffinity positive\n\n"
        "resource-affinity: d\n\tresources vm:1,vm:2\n\taffinity negative\n";

    g_assert_cmpuint(count_problems(text), ==, 4);
}

/* With 1 and 2 together, 3 and 4 together, and 1 apart from 3, 2 is apart from 4. */
static void
test_implied_twice(void)
{
    g_autoptr(GPtrArray) nodes = node_names();
    g_autoptr(GPtrArray) rules =
        ha_rules_parse("resource-affinity: a\n\tresources vm:1,vm:2\n\taffinity positive\n\n"
                       "resource-affinity: b\n\tresources vm:3,vm:4\n\taffinity positive\n\n"
                       "resource-affinity: c\n\tresources vm:1,vm:3\n\taffinity negative\n",
                       NULL);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);

    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_cmpuint(ha_affinity_apart(affinity, "vm:2")->len, ==, 2);
    g_assert_cmpstr(ha_affinity_apart(affinity, "vm:2")->pdata[1], ==, "vm:4");
}

/* Two of three are held to one node: no count of all nodes shows it. What is only preferred holds
 * nobody. */
static void
test_room(void)
{
    static const char apart[] = "\n\nresource-affinity: apart\n\tresources vm:1,vm:2,vm:3\n"
                                "\taffinity negative\n";
    static const char first[] = "node-affinity: one\n\tresources vm:1,vm:2\n\tnodes node1";
    static const char other[] =
        "\n\nnode-affinity: rest\n\tresources vm:3\n\tnodes node2,node3,node4\n\tstrict 1";
    g_autofree char *held = g_strconcat(first, "\n\tstrict 1", other, apart, NULL);
    g_autofree char *preferred = g_strconcat(first, apart, NULL);

    g_assert_cmpuint(count_problems(held), ==, 2); /* `rest` has no part in it */
    g_assert_cmpuint(count_problems(preferred), ==, 0);
}

/* Nothing names the two that are apart; those that they are together with are held to one node. */
static void
test_no_room_by_way_of_others(void)
{
    static const char text[] =
        "resource-affinity: apart\n\tresources vm:1,vm:2\n\taffinity negative\n\n"
        "resource-affinity: a\n\tresources vm:1,vm:3\n\taffinity positive\n\n"
        "resource-affinity: b\n\tresources vm:2,vm:4\n\taffinity positive\n\n"
        "node-affinity: home\n\tresources vm:3,vm:4\n\tnodes node1\n\tstrict 1\n";

    g_assert_cmpuint(count_problems(text), ==, 4);
}

#define AVOID(id, nodes, more)                                                                     \
    "node-affinity: " id "\n\taffinity negative\n\tresources vm:1,vm:2\n\tnodes " nodes "\n" more  \
    "\n"

static void
test_avoid(void)
{
    g_autoptr(GPtrArray) nodes = node_names();
    g_autoptr(GPtrArray) rules = ha_rules_parse(
        AVOID("never", "node3,node5", "\tstrict 1\n") AVOID("rather-not", "node1", ""), nullptr);

    g_ptr_array_add(nodes, (char *)"joined-later");
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);
    GHashTable *allowed = ha_affinity_nodes(affinity, "vm:1");
    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_cmpuint(g_hash_table_size(allowed), ==, 3);
    g_assert_false(g_hash_table_contains(allowed, "node3"));
    g_assert_cmpint(GPOINTER_TO_INT(g_hash_table_lookup(allowed, "node1")), ==, -1);
    g_assert_cmpint(GPOINTER_TO_INT(g_hash_table_lookup(allowed, "joined-later")), ==, 0);

    g_autoptr(GPtrArray) invalid = ha_rules_parse(AVOID("priority", "node1:2", ""), nullptr);
    g_assert_cmpuint(invalid->len, ==, 0);
}

static void
test_avoid_conflicts(void)
{
    g_assert_cmpuint(count_problems(AVOID("all", "node1,node2,node3,node4", "")), ==, 1);
    /* Nodes that have not joined yet do not count as avoided members. */
    g_assert_cmpuint(count_problems(AVOID("most", "node2,node3,node4,node5", "\tstrict 1\n")), ==,
                     0);
    g_assert_cmpuint(count_problems(AVOID("a", "node1,node2", "\tstrict 1\n")
                                        AVOID("b", "node3,node4", "\tstrict 1\n")),
                     ==, 4); /* each rule, for each of the two VMs */
    g_assert_cmpuint(count_problems(AVOID("most", "node2,node3,node4",
                                          "\tstrict 1\n") "resource-affinity: apart\n\tresources "
                                                          "vm:1,vm:2\n\taffinity negative\n"),
                     ==, 2);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/rules/bad-sections", test_bad_sections);
    g_test_add_func("/ha/core/rules/same-id", test_same_id);
    g_test_add_func("/ha/core/rules/disabled", test_disabled);
    g_test_add_func("/ha/core/rules/priorities", test_priorities);
    g_test_add_func("/ha/core/rules/implied", test_implied);
    g_test_add_func("/ha/core/rules/joined-groups", test_joined_groups);
    g_test_add_func("/ha/core/rules/implied-twice", test_implied_twice);
    g_test_add_func("/ha/core/rules/room", test_room);
    g_test_add_func("/ha/core/rules/no-room-by-way-of-others", test_no_room_by_way_of_others);
    g_test_add_func("/ha/core/rules/avoid", test_avoid);
    g_test_add_func("/ha/core/rules/avoid-conflicts", test_avoid_conflicts);
    return g_test_run();
}
