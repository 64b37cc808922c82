#include "cli/node_lines.h"

static void
test_status(void)
{
    static const struct {
        const char *type, *node, *status;
        int timestamp;
    } lines[] = {
        { "quorum", "a", "OK", 0 },
        { "lrm", "a", "a (active, watchdog active, 10:09)", 9 },
        { "lrm", "b", "b (idle, watchdog standby, 10:01)", 1 },
        { "lrm", "c", "c (active, watchdog active, 10:08)", 8 },
        { "lrm", "d", "d (old timestamp - dead?, 10:02)", 2 },
        { "lrm", "e", "e (old timestamp - dead?, 10:03)", 3 },
        { "times", "a", "a: 10 s", 0 },
        { "times", "b", "b: 10 s", 0 },
        { "times", "c", "c: 20 s", 0 },
        { "service", "vm", "vm:100 (vm, started)", 0 },
    };
    g_autoptr(JsonArray) rows = json_array_new();
    g_autoptr(GString) unchanged = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        JsonObject *row = q_json_with_string("type", lines[i].type);

        json_object_set_string_member(row, "node", lines[i].node);
        json_object_set_string_member(row, "status", lines[i].status);
        json_object_set_int_member(row, "timestamp", lines[i].timestamp);
        json_array_add_object_element(rows, row);
        g_string_append_printf(unchanged, "%s %s\n", lines[i].type, lines[i].status);
    }
    g_autofree char *piped = cli_ha_status_text(rows, false);
    g_autofree char *grouped = cli_ha_status_text(rows, true);
    g_assert_cmpstr(piped, ==, unchanged->str);
    g_assert_cmpstr(grouped, ==,
                    "quorum OK\n"
                    "lrm a, c (active, watchdog active, 10:08)\n"
                    "lrm b (idle, watchdog standby, 10:01)\n"
                    "lrm d (old timestamp - dead?, 10:02)\n"
                    "lrm e (old timestamp - dead?, 10:03)\n"
                    "service vm:100 (vm, started)\n"
                    "times a, b: 10 s\n"
                    "times c: 20 s\n");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/node-lines/status", test_status);
    return g_test_run();
}
