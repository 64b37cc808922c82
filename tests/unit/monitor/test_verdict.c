#include "ha/core/insight/statement.h"
#include "monitor/core/acceptances.h"
#include "monitor/core/verdict.h"

static const Acceptance by_ada = { "known", "ada@pve", "node1", 1000 };

/* @findings: "kind/severity/text[/facts]", separated by blanks */
static JsonObject *
judge(const char *findings, JsonObject *acceptances)
{
    g_auto(GStrv) words = g_strsplit(findings, " ", -1);
    g_autoptr(JsonArray) list = json_array_new();

    for (char **word = words; *word != NULL; word++) {
        g_auto(GStrv) parts = g_strsplit(*word, "/", -1);
        JsonObject *finding = ha_statement_new(parts[0], parts[1], "%s", parts[2]);

        q_json_set_optional(finding, "facts", parts[3]);
        json_array_add_object_element(list, finding);
    }
    return verdict_judge(list, acceptances, "it survives");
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
        { "a/warning/x", "at-risk", "a", true },
        { "a/unknown/x", "unknown", "a", false },
        { "a/warning/x b/unknown/x", "at-risk", "b", false },
        { "a/warning/x b/unknown/x c/fault/x", "trouble", "c", false },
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
        { "full/warning/85 old/warning/2d/job", "safe", 0 },
        { "full/warning/85 old/warning/3d/job", "safe", 0 },
        { "full/warning/90 old/warning/2d/job", "at-risk", 1 },
        { "full/fault/85 old/warning/2d/job", "trouble", 1 },
        { "full/warning/85 full/warning/other old/warning/2d/job", "at-risk", 0 },
        { "", "safe", 2 },
    };
    g_autoptr(JsonObject) acceptances = acceptances_parse("", NULL);
    g_autoptr(JsonObject) first = judge(cases[0].findings, acceptances);

    g_assert_true(accept_in(acceptances, first, "full", NULL));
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
    g_assert_true(acceptances_remove(stored, "full", NULL));
    g_assert_false(acceptances_remove(stored, "full", NULL));
    g_autoptr(JsonObject) reopened = judge("old/warning/2d/job", stored);
    g_assert_cmpstr(q_json_string(reopened, "text", ""), ==, "Safe, apart from 1 accepted risk");
}

static void
test_refused(void)
{
    static const char *const damaged[] = { "{", "[]", "{\"a\":1}" };
    g_autoptr(JsonObject) acceptances = json_object_new();
    g_autoptr(JsonObject) verdict = judge("stale/unknown/x", acceptances);
    g_autoptr(GError) unknown = NULL;
    g_autoptr(GError) missing = NULL;

    g_assert_false(accept_in(acceptances, verdict, "stale", &unknown));
    g_assert_error(unknown, Q_ERROR, Q_ERROR_INVALID);
    g_assert_false(accept_in(acceptances, verdict, "", &missing));
    g_assert_error(missing, Q_ERROR, Q_ERROR_NOT_FOUND);
    for (size_t i = 0; i < G_N_ELEMENTS(damaged); i++) {
        g_assert_null(acceptances_parse(damaged[i], NULL));
    }
}

static void
test_shortened(void)
{
    g_autoptr(JsonObject) none = json_object_new();
    g_autoptr(JsonObject) verdict =
        judge("a/warning/1 a/warning/2 a/warning/2 b/warning/1 a/warning/3 a/warning/4", none);

    verdict_shorten(verdict, 2);
    g_assert_cmpint(q_json_int(finding_at(verdict, 1), "more", 0), ==, 2);
    verdict_shorten(verdict, 1);
    g_assert_cmpuint(json_array_get_length(q_json_array(verdict, "findings")), ==, 2);
    g_assert_cmpint(q_json_int(finding_at(verdict, 0), "more", 0), ==, 3);
    g_assert_cmpint(q_json_int(verdict, "warnings", 0), ==, 5);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/monitor/verdict/levels", test_levels);
    g_test_add_func("/monitor/verdict/accepted-until-facts-change",
                    test_accepted_until_facts_change);
    g_test_add_func("/monitor/verdict/refused", test_refused);
    g_test_add_func("/monitor/verdict/shortened", test_shortened);
    return g_test_run();
}
