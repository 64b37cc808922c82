#include "cfs/client/datacenter.h"

static void
test_datacenter(void)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    HaDatacenter *datacenter =
        datacenter_parse_ha("ha: shutdown_policy=migrate,profile=steady,tolerance=20\n"
                            "crs: ha=static,ha-auto-rebalance=true,odd=2\nmax_workers: 9\n",
                            warnings);

    g_assert_cmpstr(datacenter->profile, ==, "steady");
    g_assert_cmpstr(datacenter->shutdown_policy, ==, "migrate");
    g_assert_cmpint(datacenter->tolerance_s, ==, 20);
    g_assert_cmpstr(datacenter->mode, ==, "static");
    g_assert_true(datacenter->auto_rebalance);
    g_assert_cmpint(datacenter->max_workers, ==, 9);
    g_assert_cmpuint(warnings->len, ==, 1);
    ha_datacenter_free(datacenter);
}

/* A bad value leaves its default and the other options in force. */
static void
test_datacenter_wrong(void)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    HaDatacenter *datacenter =
        datacenter_parse_ha("\xef\xbb\xbf ha: profile=fats,tolerance=0, shutdown_policy=migrate\r\n"
                            "crs ha=static\r\nmax_workers: many\r\nfencing: maybe\r\n",
                            warnings);

    g_assert_cmpstr(datacenter->profile, ==, "fast");
    g_assert_cmpstr(datacenter->shutdown_policy, ==, "migrate");
    g_assert_cmpint(datacenter->max_workers, ==, 4);
    g_assert_cmpint(datacenter->tolerance_s, ==, 0);
    g_assert_cmpuint(warnings->len, ==, 5);
    ha_datacenter_free(datacenter);
}

/* Without a token line Corosync uses 3000 ms, and 650 ms more for each node beyond two. */
static void
test_times_of_default_token(void)
{
    g_autoptr(CorosyncConf) conf =
        corosync_conf_parse("totem {\n version: 2\n}\nnodelist {\n node {\n name: a\n }\n"
                            " node {\n name: b\n }\n node {\n name: c\n }\n}\n",
                            NULL);
    HaDatacenter *datacenter = datacenter_parse_ha(NULL, NULL);
    HaTiming timing;

    g_assert_true(datacenter_ha_timing(datacenter, conf, &timing, NULL));
    g_assert_cmpint(timing.token_ms, ==, 3650);
    g_assert_cmpint(timing.local_end_ms, ==, 10000);
    corosync_conf_set(conf, "totem", "consensus", "10000");
    g_assert_true(datacenter_ha_timing(datacenter, conf, &timing, NULL));
    g_assert_cmpint(timing.local_end_ms, ==, 15500);
    ha_datacenter_free(datacenter);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/datacenter/ha", test_datacenter);
    g_test_add_func("/cfs/datacenter/ha-wrong", test_datacenter_wrong);
    g_test_add_func("/cfs/datacenter/default-token", test_times_of_default_token);
    return g_test_run();
}
