#include <string.h>
#include "base/node_condition.h"
#include "monitor/core/catalogue.h"
#include "monitor/core/finding.h"
#include "monitor/core/groups.h"
#include "monitor/core/sentence.h"

static void
test_sentences(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { "{node} has {vmid}",                 "n1 has 100" },
        { "{nodes}; {or nodes}; {words nodes}; {commas nodes}", "a, b and c; a, b or c; a b c; a,b,c" },
        { "{one} {one:fails|fail}, {nodes:fails|fail}, {number:day|days}", "a fails, fail, day" },
        { "{age} ago",                         "5 min ago" },
        { "{shell node} {shell job}",          "n1 'it'\\''s [{node}]'" },
        { "{job}",                             "it's [{node}]" },
        { "a[ {lacks}][ {node}]",              "a n1" },
        { "[{lacks}|{none}|last]",             "last" },
        { "[{node}[ {lacks}| inner]|outer]",   "n1 inner" },
        { "[{node=n2}two|{node=n1}one]{?vmid}", "one" },
        { "needs {lacks}",                     nullptr },
        { "[{lacks}]",                         nullptr },
    };
    /* clang-format on */
    g_autoptr(JsonObject) facts = q_json_parse_object(
        "{\"node\":\"n1\",\"vmid\":100,\"nodes\":[\"a\",\"b\",\"c\"],\"one\":[\"a\"],\"none\":[],"
        "\"number\":1,\"age\":300,\"job\":\"it's [{node}]\"}",
        -1, nullptr);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = sentence_make(cases[i][0], facts);

        g_assert_cmpstr(text, ==, cases[i][1]);
    }
}

/* ------------------------------------------------------------------ the rows */

static void
append_template(GString *text, const char *label, const char *template)
{
    g_autoptr(GArray) vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    const char *x = "x";
    g_autoptr(JsonObject) facts = FINDING_NEW(
        FINDING_NODE_DOWN, .vmid = 1, .vmids = vmids, .node = x,
        .nodes = (const char *[]){ nullptr }, .target = x, .absent = x, .storage = x, .volume = x,
        .drive = x, .job = x, .domain = x, .rule = x, .bridge = x, .daemon = x, .user = x,
        .file = x, .name = x, .subject = x, .cause = x, .size = x, .date = x, .age_s = 1, .line = 1,
        .revision = 1, .number = 1, .limit = 1, .votes = 1, .cluster_votes = 1, .reason = x);
    g_autoptr(GRegex) gap = g_regex_new("\\{(?:\\?|\\w+ )?([a-z-]+)[=:}]", 0, 0, nullptr);
    g_autoptr(GMatchInfo) match = nullptr;

    if (template == nullptr) {
        return;
    }
    json_object_set_string_member(facts, "digest", x);
    for (g_regex_match(gap, template, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, nullptr)) {
        g_autofree char *name = g_match_info_fetch(match, 1);

        g_assert_cmpstr(json_object_has_member(facts, name) ? name : template, ==, name);
    }
    g_free(sentence_make(template, facts)); /* asserts that its brackets are closed */
    g_string_append_printf(text, "  %-9s%s\n", label, template);
}

static void
test_wording(gconstpointer path)
{
    g_autoptr(GString) text = g_string_new(nullptr);
    g_autofree char *recorded = nullptr;

    for (const FindingRow *row = finding_rows; row < finding_rows + FINDING_KINDS; row++) {
        g_assert_true(finding_row_named(row->name) == row);
        g_assert_false(g_str_has_suffix(row->sentence, "."));
        g_assert_cmpint(row->alert.type != nullptr, ==, row->alert.key && row->alert.ended);
        g_string_append_printf(text, "%s: %s\n", row->name, row->severity);
        append_template(text, "text", row->sentence);
        append_template(text, "remedy", row->remedy);
        append_template(text, "command", row->command);
        append_template(text, "run on", row->run_on);
        append_template(text, "check", row->check);
        append_template(text, "hardware", row->hardware);
        append_template(text, "alert", row->alert.type);
        if (row->alert.after_s + row->alert.quiet_s > 0) {
            g_string_append_printf(text, "  delay    %d\n",
                                   row->alert.after_s + row->alert.quiet_s);
        }
        append_template(text, "key", row->alert.key);
        append_template(text, "fields", row->alert.fields);
        append_template(text, "ended", row->alert.ended);
    }
    if (g_getenv("QUORATE_GOLDEN_WRITE") != nullptr) {
        g_assert_true(g_file_set_contents(path, text->str, -1, nullptr));
    }
    g_assert_true(g_file_get_contents(path, &recorded, nullptr, nullptr));
    g_auto(GStrv) wanted = g_strsplit(recorded, "\n", -1);
    g_auto(GStrv) lines = g_strsplit(text->str, "\n", -1);
    g_assert_cmpstrv(lines, wanted);
}

static void
test_conditions(void)
{
    for (int kind = 0; kind < NODE_CONDITION_KINDS; kind++) {
        const NodeConditionType *type = node_condition_type(kind);
        const FindingRow *row = finding_row_named(type->name);

        g_assert_nonnull(row);
        g_assert_nonnull(row->remedy);
        g_assert_cmpstr(row->severity, ==, type->is_fault ? "fault" : "warning");
    }
}

static void
test_implied(void)
{
    g_autoptr(JsonArray) findings = json_array_new();

    FINDING_ADD(findings, FINDING_VM_NOT_RUNNING, .vmid = 100);
    FINDING_ADD(findings, FINDING_VM_NOT_RUNNING, .vmid = 101);
    FINDING_ADD(findings, FINDING_HA_HELD_FOR_POWER, .vmid = 100, .node = "n1");
    findings_remove_implied(findings);
    findings_sort(findings);
    g_assert_cmpuint(json_array_get_length(findings), ==, 2);
    g_assert_cmpint(q_json_int(json_array_get_object_element(findings, 1), "vmid", 0), ==, 101);
}

/* ------------------------------------------------------------------ groups */

static void
assert_groups(JsonArray *findings, const char *wanted)
{
    g_autoptr(JsonArray) groups = finding_groups(findings);
    g_autoptr(GString) text = g_string_new(nullptr);

    for (guint i = 0; i < json_array_get_length(groups); i++) {
        JsonObject *group = json_array_get_object_element(groups, i);
        g_autofree char *others = finding_group_others(group);

        g_string_append_printf(text, "%s: %s\n", others ?: "-",
                               q_json_string(group, "command", ""));
    }
    g_assert_cmpstr(text->str, ==, wanted);
}

static void
test_groups(void)
{
    g_autoptr(JsonArray) findings = json_array_new();
    static const uint32_t vmids[] = { 100, 103, 101, 102, 107 };

    for (size_t i = 0; i < G_N_ELEMENTS(vmids); i++) {
        const char *node = i % 2 ? "n1" : "n2";

        FINDING_ADD(findings, FINDING_VM_UNPROTECTED, .vmid = vmids[i],
                    .nodes = (const char *[]){ node, nullptr });
        FINDING_ADD(findings, FINDING_NO_BACKUP, .vmid = vmids[i], .node = node, .storage = "nas");
        FINDING_ADD(findings, FINDING_EXEMPT, .vmid = vmids[i], .cause = i < 4 ? nullptr : "args");
    }
    FINDING_ADD(findings, FINDING_WATCHDOG_UNTESTED, .node = "n1");
    FINDING_ADD(findings, FINDING_WATCHDOG_UNTESTED, .node = "n2");
    FINDING_ADD(findings, FINDING_VM_LOCKED, .vmid = 100, .node = "n1", .name = "backup");
    FINDING_ADD(findings, FINDING_VM_LOCKED, .vmid = 101, .node = "n2", .name = "backup");
    FINDING_ADD(findings, FINDING_VM_LOCKED, .vmid = 102, .node = "n2", .name = "backup");
    assert_groups(
        findings,
        "VMs 101-103 and 107: for vmid in 100 103 101 102 107; do ha-manager protect $vmid; done\n"
        "VMs 101-103 and 107: pvesh create /nodes/n2/vzdump --vmid 100,101,107 --storage "
        "nas --prune-backups keep-all=1 && pvesh create /nodes/n1/vzdump --vmid 103,102 --storage "
        "nas --prune-backups keep-all=1\n"
        "VMs 101-103: for vmid in 100 103 101 102; do qm set $vmid --delete confine; done\n"
        "-: qm set 107 --delete confine\n"
        "n2: ha-manager watchdog-test n1\n"
        "-: qm unlock 100\n"
        "VM 102: for vmid in 101 102; do qm unlock $vmid; done\n");
}

static void
test_shortened(void)
{
    g_autoptr(JsonArray) findings = json_array_new();

    for (uint32_t vmid = 100; vmid < 104; vmid++) {
        FINDING_ADD(findings, FINDING_EXEMPT, .vmid = vmid);
    }
    FINDING_ADD(findings, FINDING_DISARMED);
    g_autoptr(JsonArray) two = findings_shorten(findings, 2);
    g_autoptr(JsonArray) one = findings_shorten(two, 1);
    g_assert_cmpint(q_json_int(json_array_get_object_element(two, 1), "more", 0), ==, 2);
    g_assert_cmpuint(json_array_get_length(one), ==, 2);
    g_assert_cmpint(q_json_int(json_array_get_object_element(one, 0), "more", 0), ==, 3);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/monitor/catalogue/sentences", test_sentences);
    g_test_add_data_func("/monitor/catalogue/wording", argv[1], test_wording);
    g_test_add_func("/monitor/catalogue/conditions", test_conditions);
    g_test_add_func("/monitor/catalogue/implied", test_implied);
    g_test_add_func("/monitor/catalogue/groups", test_groups);
    g_test_add_func("/monitor/catalogue/shortened", test_shortened);
    return g_test_run();
}
