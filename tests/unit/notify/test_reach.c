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

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/notify/reach", test_reach);
    return g_test_run();
}
