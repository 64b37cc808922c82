#include "api/call.h"
#include "api/cluster/options.h"
#include "base/json.h"

/* The types are those that the published clients decode: a string where an object is due ends them.
 */
static void
test_types(void)
{
    static const struct {
        const char *line, *json;
    } cases[] = {
        { "", "{}" },
        { "#for\n#people", "{\"description\":\"for\\npeople\"}" },
        { "#for\n#people\n#\n", "{\"description\":\"for\\npeople\\n\"}" },
        { "#for  \n#people \n", "{\"description\":\"for  \\npeople \"}" },
        { "#for\r\n#people\r\n", "{\"description\":\"for\\npeople\"}" },
        { "bwlimit: move=10,migration=20", "{\"bwlimit\":\"move=10,migration=20\"}" },
        { "crs: ha=static,ha-rebalance-on-start=1",
          "{\"crs\":{\"ha\":\"static\",\"ha-rebalance-on-start\":1}}" },
        { "crs: ha-auto-rebalance-threshold=0.3",
          "{\"crs\":{\"ha-auto-rebalance-threshold\":0.3}}" },
        { "max_workers: 4", "{\"max_workers\":4}" },
        { "migration: insecure", "{\"migration\":{\"type\":\"insecure\"}}" },
        { "migration_unsecure: yes", "{\"migration_unsecure\":1}" },
        { "next-id: lower=500", "{\"next-id\":{\"lower\":500}}" },
        { "notify: fencing=never", "{\"notify\":{\"fencing\":\"never\"}}" },
        { "registered-tags: a;b", "{\"registered-tags\":[\"a\",\"b\"]}" },
        { "registered-tags: a", "{\"registered-tags\":[\"a\"]}" },
        { "tag-style: shape=full,case-sensitive=on",
          "{\"tag-style\":{\"case-sensitive\":1,\"shape\":\"full\"}}" },
        { "u2f: appid=https://a", "{\"u2f\":{\"appid\":\"https://a\"}}" },
        { "user-tag-access: user-allow=list,user-allow-list=a;b",
          "{\"user-tag-access\":{\"user-allow\":\"list\",\"user-allow-list\":[\"a\",\"b\"]}}" },
        { "webauthn: id=lab,rp=Lab", "{\"webauthn\":{\"id\":\"lab\",\"rp\":\"Lab\"}}" },
        { "of-tomorrow: 7", "{\"of-tomorrow\":\"7\"}" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) answer = datacenter_parse(cases[i].line);
        g_autofree char *text = q_json_object_text(answer, Q_JSON_COMPACT);
        g_assert_cmpstr(text, ==, cases[i].json);
    }
}

static void
test_hidden(void)
{
    g_autoptr(JsonObject) answer = datacenter_parse("#secret\n"
                                                    "keyboard: de\n"
                                                    "http_proxy: http://u:p@proxy\n"
                                                    "of-tomorrow: 7\n"
                                                    "tag-style: shape=none\n");

    api_cluster_options_hide(answer);
    g_autofree char *text = q_json_object_text(answer, Q_JSON_COMPACT);
    g_assert_cmpstr(text, ==, "{\"keyboard\":\"de\",\"tag-style\":{\"shape\":\"none\"}}");
}

/* What is bound to a row, and what is refused with a reason. */
static void
test_set(void)
{
    static const char *const options = "/cluster/options";
    static const char *const cpu = "/cluster/qemu/custom-cpu-models/web";
    static const struct {
        const char *path, *json;
        bool good;
    } cases[] = {
        { options, "{\"webauthn\":\"nonsense=1\"}", false },
        { options, "{\"webauthn\":\"id=example.com,rp=lab,origin=https://example.com:8006\"}",
          true },
        { options, "{\"tag-style\":\"shape=foo\"}", false },
        { options, "{\"tag-style\":\"color-map=web:00ff00;db:ff0000:ffffff\"}", true },
        { options, "{\"tag-style\":\"color-map=web:green\"}", false },
        { options, "{\"notify\":\"fencing=perhaps\"}", false },
        { options, "{\"user-tag-access\":\"user-allow=list,user-allow-list=a;b\"}", true },
        { options, "{\"user-tag-access\":\"user-allow=some\"}", false },
        { options, "{\"u2f\":\"secret=1\"}", false },
        { options, "{\"registered-tags\":\"a;b\"}", true },
        { options, "{\"registered-tags\":\"a;;b\"}", false },
        { cpu, "{\"reported-model\":\"EPYC\",\"flags\":\"+aes;-pcid\",\"hidden\":1}", true },
        { cpu, "{\"reported-model\":\"Abacus\"}", false },
        { cpu, "{\"flags\":\"aes\"}", false },
        { cpu, "{\"phys-bits\":\"host\",\"guest-phys-bits\":48,\"level\":30}", true },
        { cpu, "{\"phys-bits\":\"65\"}", false },
        { cpu, "{\"guest-phys-bits\":31}", false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) raw = q_json_parse_object(cases[i].json, -1, NULL);
        g_autoptr(GError) error = NULL;
        const ApiMethod *method = api_find(API_PUT, cases[i].path, false, raw, &error);
        g_assert_no_error(error);
        g_autoptr(ApiArgs) args = api_bind(method->params, raw, API_FROM_HTTP, "node1", &error);
        g_test_message("%s: %s", cases[i].json, error != NULL ? error->message : "taken");
        g_assert_true((args != NULL) == cases[i].good);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/options/types", test_types);
    g_test_add_func("/options/hidden", test_hidden);
    g_test_add_func("/options/set", test_set);
    return g_test_run();
}
