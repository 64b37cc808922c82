#include <string.h>
#include "base/node_condition.h"

static void
test_round_trip(void)
{
    g_autoptr(GPtrArray) conditions = node_conditions_new();
    g_autoptr(GPtrArray) parsed = node_conditions_new();

    node_conditions_add(conditions, NODE_UPLINK, "vmbr1", "no %s", "uplink");
    node_conditions_add(conditions, NODE_CANNOT_WRITE, NULL, "two\nlines \"quoted\"");
    node_conditions_add(conditions, NODE_CANNOT_WRITE, "", "a second source is ignored");
    g_autofree char *text = node_conditions_text(conditions);
    g_assert_cmpstr(text, ==,
                    "[{\"kind\":\"cannot-write\",\"severity\":\"fault\",\"text\":\"two lines "
                    "\\\"quoted\\\"\"},{\"kind\":\"uplink\",\"severity\":\"fault\",\"subject\":"
                    "\"vmbr1\",\"text\":\"no uplink\"}]");
    node_conditions_parse(parsed, text);
    g_autofree char *second = node_conditions_text(parsed);
    g_assert_cmpstr(second, ==, text);
    g_assert_nonnull(node_conditions_find(parsed, NODE_UPLINK, NULL));
    g_assert_nonnull(node_conditions_find(parsed, NODE_UPLINK, "vmbr1"));
    g_assert_null(node_conditions_find(parsed, NODE_UPLINK, "vmbr0"));
}

static void
test_ignored(void)
{
    static const char *const cases[] = {
        NULL, "", "{}", "[", "[1,null,[]]", "[{\"kind\":\"of-a-newer-version\"}]", "[{\"kind\":3}]",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) conditions = node_conditions_new();

        node_conditions_parse(conditions, cases[i]);
        g_assert_cmpuint(conditions->len, ==, 0);
    }
}

static void
test_fits_a_status_key(void)
{
    g_autoptr(GPtrArray) conditions = node_conditions_new();
    g_autoptr(GPtrArray) parsed = node_conditions_new();

    for (int i = 0; i < 500; i++) {
        g_autofree char *bridge = g_strdup_printf("vmbr%d", i);
        node_conditions_add(conditions, NODE_UPLINK, bridge, "%1000s", "");
    }
    node_conditions_add(conditions, NODE_CANNOT_WRITE, NULL, "full");
    g_autofree char *text = node_conditions_text(conditions);
    g_assert_cmpuint(strlen(text), <, 32UL * 1024);
    node_conditions_parse(parsed, text);
    g_assert_nonnull(node_conditions_find(parsed, NODE_CANNOT_WRITE, NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/node-condition/round-trip", test_round_trip);
    g_test_add_func("/node-condition/ignored", test_ignored);
    g_test_add_func("/node-condition/fits-a-status-key", test_fits_a_status_key);
    return g_test_run();
}
