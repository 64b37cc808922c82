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

static void
add_finding(JsonArray *rows, const char *severity, const char *node, const char *text,
            const char *remedy)
{
    JsonObject *row = q_json_with_string("severity", severity);

    q_json_set_optional(row, "node", node);
    json_object_set_string_member(row, "text", text);
    json_object_set_string_member(row, "remedy", remedy);
    json_array_add_object_element(rows, row);
}

static void
test_findings(void)
{
    g_autoptr(JsonArray) rows = json_array_new();

    add_finding(rows, "fault", "n3", "'n3' misses n10", "check NODE");
    add_finding(rows, "warning", "n1", "'n1' misses n10", "check n1");
    add_finding(rows, "warning", NULL, "One link", "Add one");
    add_finding(rows, "warning", "n2", "'n2' misses n10", "check n2");
    g_autofree char *grouped = cli_findings_text(rows);
    g_assert_cmpstr(grouped, ==,
                    "fault   'n3' misses n10\n        check n3\n"
                    "warning 'n1' misses n10\n        check n1\n        The same applies to n2\n"
                    "warning One link\n        Add one\n");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/node-lines/status", test_status);
    g_test_add_func("/node-lines/findings", test_findings);
    return g_test_run();
}
