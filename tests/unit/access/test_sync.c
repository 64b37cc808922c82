#include <string.h>
#include "access/core/sync.h"

static const char file[] = "user:ada@corp:0:0:Ada:L:::x:\n"
                           "user:bob@corp:1:0::::::\n"
                           "user:kim@old-corp:1:0::::::\n"
                           "group:ops-corp:bob@corp::\n"
                           "group:dev-corp:::\n"
                           "group:ops-old-corp:kim@old-corp::\n";
static const char *const realms[] = { "pam", "corp", "old-corp", NULL };

static void
assert_has(const UserCfg *cfg, const char *line)
{
    g_autofree char *text = user_cfg_text(cfg);

    g_test_message("%s", line);
    g_assert_nonnull(strstr(text, line));
}

static void
test_users(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    g_autoptr(GPtrArray) entries = sync_entries_new();
    g_autoptr(GPtrArray) said = g_ptr_array_new_with_free_func(g_free);
    SyncRules rules = { .realm = "corp", .realms = realms, .any_case = true, .enable_new = true };

    sync_entries_add(entries, "ADA")->properties[1] = g_strdup("King");
    sync_entries_add(entries, "eve");
    sync_entries_add(entries, "root@pam,x");
    sync_entries_add(entries, "two\nlines");
    g_auto(GStrv) gone = sync_users(cfg, &rules, entries, said);
    g_assert_cmpstrv(gone, ((const char *[]){ "bob@corp", NULL }));
    g_assert_cmpuint(g_hash_table_size(cfg->users), ==, 5);
    assert_has(cfg, "user:ada@corp:0:0:Ada:King:::x:");
    assert_has(cfg, "user:eve@corp:1:");

    rules.clear_properties = true;
    g_strfreev(sync_users(cfg, &rules, entries, said));
    assert_has(cfg, "user:ada@corp:0:0::King:::x:");
}

static void
test_groups(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    g_autoptr(GPtrArray) entries = sync_entries_new();
    g_autoptr(GPtrArray) said = g_ptr_array_new_with_free_func(g_free);
    SyncRules rules = { .realm = "corp", .realms = realms };
    SyncEntry *ops = sync_entries_add(entries, "ops");

    g_ptr_array_add(ops->members, g_strdup("ada"));
    g_ptr_array_add(ops->members, g_strdup("nobody"));
    g_ptr_array_add(sync_entries_add(entries, "ops-old")->members, g_strdup("bob"));
    g_auto(GStrv) gone = sync_groups(cfg, &rules, entries, said);
    g_assert_cmpstrv(gone, ((const char *[]){ "dev-corp", NULL }));
    assert_has(cfg, "group:ops-corp:ada@corp:");
    assert_has(cfg, "group:ops-old-corp:kim@old-corp:");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sync/users", test_users);
    g_test_add_func("/sync/groups", test_groups);
    return g_test_run();
}
