#include "ha/core/fencing/fence.h"
#include "ha/core/fencing/fence_edit.h"

static const char file[] = "# rack 1\n"
                           "device strip:1 fence_apc ip=10.0.0.50 password=\"a b\" ssh\n"
                           "device bmc fence_ipmilan ip=10.0.0.9\n"
                           "connect strip node=node1 plug=4 delay=2\n"
                           "connect bmc node=node2\n";

static void
test_rewritten_device_keeps_its_test(void)
{
    g_autoptr(GPtrArray) entries = ha_fence_entries(file);
    HaFenceEntry *strip = ha_fence_entry_find(entries, "strip");

    ha_fence_option_set(strip->options, "ip", "10.0.0.50");
    ha_fence_entry_connect(strip, (const char *[]){ "node1=4", "node3=5", NULL });
    g_autofree char *text = ha_fence_replace(file, "strip", strip);
    g_assert_cmpstr(text, ==,
                    "# rack 1\n"
                    "device strip fence_apc ip=10.0.0.50 'password=a b' ssh\n"
                    "connect strip node=node1 plug=4 delay=2\n"
                    "connect strip node=node3 plug=5\n"
                    "device bmc fence_ipmilan ip=10.0.0.9\n"
                    "connect bmc node=node2\n");

    g_autoptr(HaFenceConfig) before = ha_fence_parse(file), after = ha_fence_parse(text);
    g_autofree char *tested = ha_fence_digest(before, "node1", 0);
    g_autofree char *now = ha_fence_digest(after, "node1", 0);
    g_assert_cmpstr(tested, ==, now);
}

static void
test_values_reach_the_agent(void)
{
    static const char *const passwords[] = { "it's", "a \"b\" #c", "$(x) \\", " ", "ü=" };

    for (size_t i = 0; i < G_N_ELEMENTS(passwords); i++) {
        g_autoptr(HaFenceEntry) entry = ha_fence_entry_new("new", "fence_x");

        ha_fence_option_set(entry->options, "password", passwords[i]);
        ha_fence_entry_connect(entry, (const char *[]){ "node3", NULL });
        g_autofree char *text = ha_fence_replace(file, "new", entry);
        g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
        g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, "node3", 0);
        g_autofree char *input = g_strdup_printf("password=%s\n", passwords[i]);
        g_assert_cmpuint(outlets->len, ==, 1);
        g_assert_cmpstr(((HaFenceOutlet *)outlets->pdata[0])->input, ==, input);
    }
}

static void
test_remove(void)
{
    g_autofree char *text = ha_fence_replace(file, "strip:1", NULL);

    g_assert_cmpstr(text, ==,
                    "# rack 1\ndevice bmc fence_ipmilan ip=10.0.0.9\nconnect bmc node=node2\n");
}

static void
test_secrets(void)
{
    static const char *const secrets[] = { "p", "passwd", "snmp_priv_passwd", "community",
                                           "secret_key" };

    for (size_t i = 0; i < G_N_ELEMENTS(secrets); i++) {
        g_assert_true(ha_fence_option_is_secret(secrets[i]));
    }
    g_assert_false(ha_fence_option_is_secret("ipport"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/fence-edit/keeps-test", test_rewritten_device_keeps_its_test);
    g_test_add_func("/fence-edit/values", test_values_reach_the_agent);
    g_test_add_func("/fence-edit/remove", test_remove);
    g_test_add_func("/fence-edit/secrets", test_secrets);
    return g_test_run();
}
