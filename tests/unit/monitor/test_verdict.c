#include "monitor/core/acceptances.h"
#include "monitor/core/finding.h"
#include "monitor/core/verdict.h"

static const Acceptance by_ada = { "known", "ada@pve", "node1", 1000 };

static const char *vm_name = "web";

/* @findings: "row,reason[,age]", separated by semicolons. All are about node n1, or VM 100 on it.
 */
static JsonObject *
judge(const char *findings, JsonObject *acceptances)
{
    g_auto(GStrv) words = g_strsplit(findings, ";", -1);
    g_autoptr(JsonArray) list = json_array_new();
    g_autoptr(GHashTable) names = g_hash_table_new(nullptr, nullptr);

    g_hash_table_insert(names, GUINT_TO_POINTER(100), (char *)vm_name);
    for (char **word = words; *word != NULL; word++) {
        g_auto(GStrv) parts = g_strsplit(*word, ",", -1);

        FINDING_ADD(list, finding_kind(finding_row_named(parts[0])), .node = "n1",
                    .reason = parts[1], .vmid = parts[2] != nullptr ? 100 : 0,
                    .age_s = g_ascii_strtoll(parts[2] ?: "", nullptr, 10));
    }
    return verdict_judge(list, names, acceptances, "it survives");
}

static JsonObject *
finding_at(JsonObject *verdict, guint index)
{
    return json_array_get_object_element(q_json_array(verdict, "findings"), index);
}

static bool
accept_in(JsonObject *acceptances, JsonObject *verdict, const char *selector, GError **error)
{
    return acceptances_add(acceptances, q_json_array(verdict, "findings"), selector, &by_ada,
                           error);
}

static void
test_levels(void)
{
    static const struct {
        const char *findings, *level, *first;
        bool promises;
    } cases[] = {
        { "", "safe", NULL, true },
        { "root-space,x", "at-risk", "root-space", true },
        { "no-plan,x", "unknown", "no-plan", false },
        { "root-space,x;no-plan,x", "at-risk", "no-plan", false },
        { "root-space,x;no-plan,x;clock,x", "trouble", "clock", false },
    };
    g_autoptr(JsonObject) none = json_object_new();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].findings);
        g_autoptr(JsonObject) verdict = judge(cases[i].findings, none);
        g_assert_cmpstr(q_json_string(verdict, "level", ""), ==, cases[i].level);
        g_assert_cmpint(json_object_has_member(verdict, "promise"), ==, cases[i].promises);
        if (cases[i].first != NULL) {
            g_assert_cmpstr(q_json_string(finding_at(verdict, 0), "kind", ""), ==, cases[i].first);
        }
    }
}

static void
test_accepted_until_facts_change(void)
{
    static const struct {
        const char *findings, *level;
        guint unused;
    } cases[] = {
        { "watchdog/without-ha,85;backup-overdue,,200", "safe", 0 },
        { "watchdog/without-ha,85;backup-overdue,,300;backup-overdue,,300", "safe", 0 },
        { "watchdog/without-ha,90;backup-overdue,,200", "at-risk", 1 },
        { "watchdog,85;backup-overdue,,200", "trouble", 1 },
        { "watchdog/without-ha,85;watchdog/without-ha,other;backup-overdue,,200", "at-risk", 0 },
        { "", "safe", 2 },
    };
    g_autoptr(JsonObject) acceptances = acceptances_parse("", NULL);
    g_autoptr(JsonObject) first = judge(cases[0].findings, acceptances);

    g_assert_true(accept_in(acceptances, first, "watchdog", NULL));
    g_assert_true(
        accept_in(acceptances, first, q_json_string(finding_at(first, 1), "id", ""), NULL));
    g_autofree char *text = q_json_object_text(acceptances, Q_JSON_COMPACT);
    g_autoptr(JsonObject) stored = acceptances_parse(text, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].findings);
        g_autoptr(JsonObject) verdict = judge(cases[i].findings, stored);
        g_autoptr(GPtrArray) unused = acceptances_unused(stored, q_json_array(verdict, "findings"));
        g_assert_cmpstr(q_json_string(verdict, "level", ""), ==, cases[i].level);
        g_assert_cmpuint(unused->len, ==, cases[i].unused);
    }
    g_assert_true(acceptances_remove(stored, "watchdog", NULL));
    g_assert_false(acceptances_remove(stored, "watchdog", NULL));
    g_autoptr(JsonObject) reopened = judge("backup-overdue,,200", stored);
    g_assert_cmpstr(q_json_string(reopened, "text", ""), ==, "Safe, apart from 1 accepted risk");
    vm_name = "another";
    g_autoptr(JsonObject) later_vm = judge("backup-overdue,,200", stored);
    g_assert_cmpstr(q_json_string(later_vm, "level", ""), ==, "at-risk");
}

static void
test_refused(void)
{
    static const char *const damaged[] = { "{", "[]", "{\"a\":1}" };
    g_autoptr(JsonObject) acceptances = json_object_new();
    g_autoptr(JsonObject) verdict = judge("no-plan,x", acceptances);
    g_autoptr(GError) unknown = NULL;
    g_autoptr(GError) missing = NULL;

    g_assert_false(accept_in(acceptances, verdict, "no-plan", &unknown));
    g_assert_error(unknown, Q_ERROR, Q_ERROR_INVALID);
    g_assert_false(accept_in(acceptances, verdict, "", &missing));
    g_assert_error(missing, Q_ERROR, Q_ERROR_NOT_FOUND);
    for (size_t i = 0; i < G_N_ELEMENTS(damaged); i++) {
        g_assert_null(acceptances_parse(damaged[i], NULL));
    }
}

#define OLD(id, kind, place)                                                                       \
    "\"" id "\":{\"kind\":\"" kind "\"," place                                                     \
    ",\"reason\":\"r\",\"user\":\"u\",\"via\":\"n1\",\"time\":1}"
#define OLD_SPACE(id) OLD(id, "storage-space", "\"node\":\"n1\"")
#define ID_OF_B "f66fdb7b39" /* 0.5.0's ID for "Node 'n1': b is 86 %" */
#define A_AND_B "storage-space,a is 86 %;storage-space,b is 86 %"

static void
test_accepted_with_0_5(void)
{
    /* clang-format off */
    static const struct {
        const char *stored, *findings, *id; /* of the last finding, which is accepted */
        int accepted;
    } cases[] = {
        { "{" OLD("0123456789", "backup-overdue", "\"vmid\":100") "}", "backup-overdue,,200", "0123456789", 1 },
        { "{" OLD("0123456789", "backup-overdue", "\"vmid\":101") "}", "backup-overdue,,200", nullptr, 0 },
        { "{" OLD_SPACE(ID_OF_B) "}",                             A_AND_B, ID_OF_B, 1 },
        { "{" OLD_SPACE("0123456789") "}",                        A_AND_B, nullptr, 0 },
        { "{" OLD_SPACE("0123456789") "," OLD_SPACE("abc") "}",   A_AND_B, "abc", 2 },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].stored);
        g_autoptr(JsonObject) stored = acceptances_parse(cases[i].stored, nullptr);

        for (int round = 0; round < 2; round++) {
            g_autoptr(JsonObject) verdict = judge(cases[i].findings, stored);
            JsonObject *last =
                finding_at(verdict, json_array_get_length(q_json_array(verdict, "findings")) - 1);

            g_assert_cmpint(q_json_int(verdict, "accepted", 0), ==, cases[i].accepted);
            g_assert_true(cases[i].id == nullptr
                          || g_str_equal(q_json_string(last, "id", ""), cases[i].id));
        }
        /* Once it has found its finding, it covers no other facts. */
        g_autoptr(JsonObject) later = judge("storage-space,b is 90 %", stored);
        g_assert_true(cases[i].accepted == 0 || q_json_int(later, "accepted", 0) == 0);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/monitor/verdict/levels", test_levels);
    g_test_add_func("/monitor/verdict/accepted-until-facts-change",
                    test_accepted_until_facts_change);
    g_test_add_func("/monitor/verdict/refused", test_refused);
    g_test_add_func("/monitor/verdict/accepted-with-0.5", test_accepted_with_0_5);
    return g_test_run();
}
