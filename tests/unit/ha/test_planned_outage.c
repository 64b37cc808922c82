#include "ha/planned_outage.h"

enum { OFF = -1 };

/* @announced: by node1 to node3. Returns: the extra tolerance of node3 */
static int
extra_of_node3(int votes_of_node1, const int announced[3])
{
    g_autofree char *text =
        g_strdup_printf("nodelist {\n"
                        "node {\nname: node1\nnodeid: 1\nquorum_votes: %d\nring0_addr: a\n}\n"
                        "node {\nname: node2\nnodeid: 2\nring0_addr: b\n}\n"
                        "node {\nname: node3\nnodeid: 3\nring0_addr: c\n}\n}\n"
                        "totem {\nversion: 2\n}\n",
                        votes_of_node1);
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    g_autoptr(GHashTable) online = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    g_assert_nonnull(conf);
    for (int i = 0; i < 3; i++) {
        if (announced[i] != OFF) {
            g_hash_table_insert(online, g_strdup_printf("node%d", i + 1),
                                GINT_TO_POINTER(announced[i]));
        }
    }
    return planned_outage_extra_s(conf, online, "node3");
}

static void
test_who_is_affected(void)
{
    g_assert_cmpint(extra_of_node3(1, (int[]){ 0, 0, 0 }), ==, 0);
    g_assert_cmpint(extra_of_node3(1, (int[]){ 0, 0, 54 }), ==, 54);
    g_assert_cmpint(extra_of_node3(1, (int[]){ 54, 0, 0 }), ==, 0);
    g_assert_cmpint(extra_of_node3(1, (int[]){ 54, OFF, 0 }), ==, 54);
    g_assert_cmpint(extra_of_node3(1, (int[]){ 54, 110, 0 }), ==, 110);
    g_assert_cmpint(extra_of_node3(2, (int[]){ 54, 0, 0 }), ==, 54);
    g_assert_cmpint(extra_of_node3(1, (int[]){ OFF, OFF, 0 }), ==, 0);
}

static void
test_parse(void)
{
    g_assert_cmpint(planned_outage_parse("54 boot-2", "boot-2"), ==, 54);
    g_assert_cmpint(planned_outage_parse("54 boot-1", "boot-2"), ==, 0);
    g_assert_cmpint(planned_outage_parse("54 boot-1", NULL), ==, 0);
    g_assert_cmpint(planned_outage_parse("99999999999 b", "b"), ==, 3600);
    g_assert_cmpint(planned_outage_parse("", "b"), ==, 0);
    g_assert_cmpint(planned_outage_parse(NULL, "b"), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/planned-outage/affected", test_who_is_affected);
    g_test_add_func("/ha/planned-outage/parse", test_parse);
    return g_test_run();
}
