#include "api/call.h"
#include "api/version_gate.h"

#define OPTIONS "/cluster/options"
#define RESOURCE "/cluster/ha/resources/vm:100"

static void
test_needed(void)
{
    static const struct {
        ApiVerb verb;
        const char *path, *json, *what;
    } cases[] = {
        { API_PUT, OPTIONS, "{\"keyboard\":\"de\",\"ha\":\"grace=9\"}", NULL },
        { API_PUT, OPTIONS, "{\"delete\":\"ha.reboot_wait\"}", NULL },
        { API_PUT, OPTIONS, "{\"ha\":\"grace=9,reboot_wait=300\"}",
          "the key 'reboot_wait' of 'ha'" },
        { API_PUT, RESOURCE, "{\"comment\":\"stop\"}", NULL },
        { API_PUT, RESOURCE, "{\"on-poweroff\":\"restart\"}", NULL },
        { API_PUT, RESOURCE, "{\"on-poweroff\":\"stop\"}", "the option 'on-poweroff stop'" },
        { API_POST, RESOURCE "/recover", "{}", "this command" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) raw = q_json_parse_object(cases[i].json, -1, NULL);
        g_autoptr(GError) error = NULL;
        g_autofree char *what = NULL;

        g_test_message("%s %s", cases[i].path, cases[i].json);
        const ApiMethod *method = api_find(cases[i].verb, cases[i].path, false, raw, &error);
        g_assert_no_error(error);
        g_autoptr(ApiArgs) args = api_bind(method->params, raw, API_FROM_HTTP, "node1", &error);
        g_assert_no_error(error);
        g_assert_cmpint(api_version_needed(method, args, &what), ==, cases[i].what != NULL ? 5 : 0);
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
