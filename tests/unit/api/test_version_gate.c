#include "api/call.h"
#include "api/version_gate.h"

typedef struct {
    char *mode, *parts;
} Args;

static const QPropertyRow rows[] = {
    { "old", Q_PROPERTY_STRING },
    { "new", Q_PROPERTY_STRING, .since = 7 },
    {},
};

static const ApiParam params[] = {
    API_PARAM(Args, mode, API_STRING, .optional = true, .def = "usual", .since = 7),
    API_PARAM(Args, parts, API_STRING, .optional = true, .properties = rows),
    {},
};

static void
test_needed(void)
{
    static const struct {
        int since; /* of the method */
        const char *json, *what;
    } cases[] = {
        { 0, "{\"mode\":\"usual\",\"parts\":\"old=a\"}", NULL },
        { 0, "{\"mode\":\"other\"}", "the option 'mode other'" },
        { 0, "{\"parts\":\"old=a,new=b\"}", "the key 'new' of 'parts'" },
        { 7, "{}", "this command" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const ApiMethod method = { .params = params, .since = cases[i].since };
        g_autoptr(JsonObject) raw = q_json_parse_object(cases[i].json, -1, NULL);
        g_autoptr(GError) error = NULL;
        g_autofree char *what = NULL;

        g_test_message("%s", cases[i].json);
        g_autoptr(ApiArgs) args = api_bind(params, raw, API_FROM_HTTP, "node1", &error);
        g_assert_no_error(error);
        g_assert_cmpint(api_version_needed(&method, args, &what), ==,
                        cases[i].what != NULL ? 7 : 0);
        g_assert_cmpstr(what, ==, cases[i].what);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/version-gate/needed", test_needed);
    return g_test_run();
}
