#include "notify/core/reach.h"

#define HOOK "webhook: hook\n\turl http://127.0.0.1:9/\n\tmethod post\n\n"
#define WORKED "{\"hook\":{\"last-success\":5},\"mail-to-root\":{\"last-success\":5}}"
#define TO_HOOK HOOK "matcher: own\n\ttarget hook\n"

static void
test_reach(void)
{
    /* clang-format off */
    static const struct {
        const char *config, *results, *root_address;
        bool reaches;
    } cases[] = {
        { HOOK,    WORKED, "",                 false }, /* the built-in matcher has no address */
        { HOOK,    WORKED, "ada@example.org",  true },
        { HOOK,    "{}",   "ada@example.org",  false },
        { TO_HOOK, WORKED, "",                 true },
        { TO_HOOK, "{\"hook\":{\"last-success\":5,\"last-error-time\":6}}", "", false },
        { TO_HOOK "\tdisable 1\n",                         WORKED, "", false },
        { TO_HOOK "\tmatch-severity info\n",               WORKED, "", false },
        { TO_HOOK "\tmatch-field exact:type=vzdump\n",     WORKED, "", false },
        { TO_HOOK "\tmatch-field exact:type=node-down\n",  WORKED, "", true },
        { TO_HOOK "\tmatch-field exact:hostname=node1\n",  WORKED, "", false },
        { TO_HOOK "\tmatch-calendar mon-sat 0-24\n",       WORKED, "", false },
        { TO_HOOK "\tmatch-calendar 9-17\n\nmatcher: night\n\ttarget hook\n\tmatch-calendar 9-17\n\tinvert-match 1\n",
          WORKED, "", true },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(NotifyConfig) config = notify_config_parse(cases[i].config, nullptr);
        g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);
        g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
        g_autoptr(JsonObject) results = q_json_parse_object(cases[i].results, -1, nullptr);
        NotifyContext context = { config, addresses, .zone = zone };

        g_hash_table_insert(addresses, (gpointer) "root@pam", (gpointer)cases[i].root_address);
        g_autoptr(GPtrArray) working = notify_working_targets(&context, results);
        g_assert_cmpint(notify_reaches(&context, working, "node-down",
                                       (const char *[]){ "node1", "node2", nullptr }),
                        ==, cases[i].reaches);
    }
}

#define MAIL                                                                                       \
    "smtp: hook\n\tserver a.example\n\tfrom-address a@example.org\n\tmailto-user root@pam\n"
#define SECRET(value) "webhook: hook\n\tsecret name=key,value=" value "\n"

typedef struct {
    const char *config, *secrets, *root_address;
    const char *proxy;
} Settings;

/* Returns: whether "hook" works with @settings. @binds: first binds its success to them */
static bool
works_with(const Settings *settings, JsonObject *results, bool binds)
{
    g_autoptr(NotifyConfig) config = notify_config_parse(settings->config, settings->secrets);
    g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    NotifyContext context = { config, addresses, .http_proxy = (char *)settings->proxy,
                              .zone = zone };

    g_hash_table_insert(addresses, (gpointer) "root@pam", (gpointer)(settings->root_address ?: ""));
    if (binds) {
        g_autofree char *digest = notify_target_digest(&context, "hook");

        notify_success_bind(results, "hook", digest);
    }
    g_autoptr(GPtrArray) working = notify_working_targets(&context, results);
    return working->len == 1;
}

static void
test_changed_settings(void)
{
    /* clang-format off */
    static const struct {
        Settings before, after;
        bool works;
    } cases[] = {
        { { HOOK }, { TO_HOOK }, true },
        { { HOOK }, { "webhook: hook\n\tmethod post\n\tcomment new\n\turl http://127.0.0.1:9/\n" }, true },
        { { HOOK }, { HOOK, .root_address = "ada@example.org" }, true },
        { { HOOK }, { "webhook: hook\n\turl http://127.0.0.1:10/\n\tmethod post\n" }, false },
        { { HOOK }, { HOOK, .proxy = "http://127.0.0.1:3128" }, false },
        { { HOOK, SECRET("YQ==") }, { HOOK, SECRET("YQ==") }, true },
        { { HOOK, SECRET("YQ==") }, { HOOK, SECRET("Yg==") }, false },
        { { MAIL, .root_address = "ada@example.org" }, { MAIL, .root_address = "ada@example.org" }, true },
        { { MAIL, .root_address = "ada@example.org" }, { MAIL, .root_address = "bob@example.org" }, false },
        { { MAIL "\tmailto a@example.org\n" }, { MAIL "\tmailto b@example.org\n" }, false },
        { { MAIL "\tmailto a@example.org\n" }, { MAIL "\tmailto a@example.org\n\tport 2525\n" }, false },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(JsonObject) results =
            q_json_parse_object("{\"hook\":{\"last-success\":5}}", -1, nullptr);

        g_assert_cmpstr(notify_success_unbound(results), ==, "hook"); /* as 0.5.0 has stored it */
        g_assert_true(works_with(&cases[i].before, results, true));
        g_assert_null(notify_success_unbound(results));
        g_assert_cmpint(works_with(&cases[i].after, results, false), ==, cases[i].works);
        g_assert_true(works_with(&cases[i].before, results, false));

        /* A node of 0.5.0 tests the new settings. */
        json_object_set_int_member(q_json_object(results, "hook"), "last-success", 6);
        g_assert_true(works_with(&cases[i].after, results, false));
    }
}

static void
test_mailto(void)
{
    /* clang-format off */
    static const struct {
        const char *results, *mailto;
        bool works;
    } cases[] = {
        { "{\"hook\":{\"last-success\":5}}",     "ops@example.org", false },
        { WORKED,                                "ops@example.org", true }, /* so sendmail works */
        { WORKED,                                "",                false },
        { "{\"(mailto)\":{\"last-success\":5}}", "root@pam",        true },
        { "{\"(mailto)\":{\"last-success\":5}}", "eve@pve",         false },
        { "{\"(mailto)\":{\"last-error\":\"no\"},\"mail-to-root\":{\"last-success\":5}}", "root@pam", false },
    };
    /* clang-format on */
    g_autoptr(NotifyConfig) config = notify_config_parse(HOOK, nullptr);
    g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    NotifyContext context = { config, addresses, .zone = zone };

    g_hash_table_insert(addresses, (gpointer) "root@pam", (gpointer) "ada@example.org");
    g_hash_table_insert(addresses, (gpointer) "eve@pve", (gpointer) "");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(JsonObject) results = q_json_parse_object(cases[i].results, -1, nullptr);
        g_autoptr(GPtrArray) working = notify_working_targets(&context, results);
        g_auto(GStrv) mailto = q_split_list(cases[i].mailto);

        g_assert_cmpint(notify_mailto_works(&context, results, working, mailto), ==,
                        cases[i].works);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/notify/reach", test_reach);
    g_test_add_func("/notify/changed-settings", test_changed_settings);
    g_test_add_func("/notify/mailto", test_mailto);
    return g_test_run();
}
