#include "ha/core/rules/motion.h"

static HaAffinity *
affinity_of(const char *text)
{
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();

    g_ptr_array_add(nodes, (gpointer) "node1");
    g_ptr_array_add(nodes, (gpointer) "node2");
    return ha_affinity_new(rules, nodes);
}

static HaService *
add(HaStatus *status, const char *sid, HaState state, const char *node, const char *target)
{
    HaService *service = ha_service_new(sid, state, node);

    service->target = g_strdup(target);
    g_hash_table_insert(status->services, g_strdup(sid), service);
    return service;
}

/* One that is there blocks, one that leaves does not; one that comes does. */
static void
test_blockers(void)
{
    g_autoptr(HaAffinity) affinity =
        affinity_of("resource-affinity: a\n\tresources vm:1,vm:2,vm:3,vm:4\n\taffinity negative\n");
    HaStatus *status = ha_status_new();

    add(status, "vm:1", HA_STATE_STARTED, "node1", NULL);
    add(status, "vm:2", HA_STATE_STARTED, "node2", NULL);
    add(status, "vm:3", HA_STATE_MIGRATE, "node2", "node3");
    add(status, "vm:4", HA_STATE_MIGRATE, "node3", "node2");
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, "vm:1", "node2");
    g_assert_cmpuint(blockers->len, ==, 2);
    g_assert_cmpstr(blockers->pdata[1], ==, "vm:4");
    ha_status_free(status);
}

/* Sent there in the same round, and not on its way yet. */
static void
test_pending_blocks(void)
{
    g_autoptr(HaAffinity) affinity =
        affinity_of("resource-affinity: a\n\tresources vm:1,vm:2\n\taffinity negative\n");
    HaStatus *status = ha_status_new();

    add(status, "vm:1", HA_STATE_STARTED, "node1", NULL);
    add(status, "vm:2", HA_STATE_STARTED, "node3", NULL)->command_node = g_strdup("node2");
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, "vm:1", "node2");
    g_assert_cmpuint(blockers->len, ==, 1);
    ha_status_free(status);
}

static void
test_companions(void)
{
    g_autoptr(HaAffinity) affinity =
        affinity_of("resource-affinity: t\n\tresources vm:1,vm:2,vm:3\n\taffinity positive\n\n"
                    "node-affinity: n\n\tresources vm:1\n\tnodes node1\n\tstrict 1\n");
    HaStatus *status = ha_status_new();

    add(status, "vm:1", HA_STATE_STARTED, "node1", NULL);
    add(status, "vm:2", HA_STATE_STARTED, "node1", NULL);
    add(status, "vm:3", HA_STATE_STARTED, "node2", NULL);
    g_autoptr(GPtrArray) companions = ha_motion_companions(affinity, status, "vm:1", "node2");
    g_assert_cmpuint(companions->len, ==, 1);
    g_assert_cmpstr(companions->pdata[0], ==, "vm:2");
    add(status, "vm:2", HA_STATE_MIGRATE, "node1", "node2");
    g_autoptr(GPtrArray) returning = ha_motion_companions(affinity, status, "vm:1", "node1");
    g_assert_cmpuint(returning->len, ==, 2);
    g_assert_false(ha_motion_allowed(affinity, "vm:1", "node2"));
    g_assert_false(ha_motion_allowed(affinity, "vm:2", "node2")); /* through its partner */
    g_assert_true(ha_motion_allowed(affinity, "vm:9", "node2"));
    ha_status_free(status);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/motion/blockers", test_blockers);
    g_test_add_func("/ha/core/motion/pending-blocks", test_pending_blocks);
    g_test_add_func("/ha/core/motion/companions", test_companions);
    return g_test_run();
}
