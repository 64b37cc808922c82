#include <string.h>
#include "setup/nics.h"
#include "setup/packages.h"
#include "setup/watchdogs.h"

#define MIRROR " | http://deb.debian.org/debian "
#define STABLE "linux-headers-amd64 |  6.1.176-1" MIRROR "bookworm/main amd64 Packages\n"
#define BACKPORT                                                                                   \
    "linux-headers-amd64 | 6.12.95-1~bpo12+1" MIRROR "bookworm-backports/main amd64 Packages\n"

static void
test_zfs_versions(void)
{
    const char *record = "Package: zfs-dkms\nVersion: 2.1.11-1+deb12u1\nRecommends: zfs-zed, "
                         "linux-libc-dev (<< 6.3~), linux-libc-dev (>= 3.10~)\n";

    g_assert_true(setup_zfs_supports(record, "6.1.0-50-amd64"));
    g_assert_true(setup_zfs_supports(record, "6.2.16-amd64"));
    g_assert_false(setup_zfs_supports(record, "6.12.95+deb12-amd64"));
    g_assert_false(setup_zfs_supports(record, "7.0-amd64"));
    g_assert_true(setup_zfs_supports("Package: zfs-dkms\n", "7.0-amd64"));
    g_assert_false(setup_is_backport(record));
    g_assert_true(setup_is_backport("Version: 2.3.2-2~bpo12+2\n"));
}

static void
test_headers(void)
{
    static const char *const cases[][3] = {
        { "", "6.1.176-1", NULL },
        { STABLE, NULL, "headers" },
        { BACKPORT STABLE, "6.1.176-1", "headers=6.1.176-1" },
        { BACKPORT STABLE, "6.1.170-1", "headers" },
        { BACKPORT STABLE, "6.12.95-1~bpo12+1", "headers=6.12.95-1~bpo12+1" },
        { BACKPORT STABLE, "6.12.43-1~bpo12+1", "headers/bookworm-backports" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *argument = setup_headers_argument("headers", cases[i][0], cases[i][1]);

        g_assert_cmpstr(argument, ==, cases[i][2]);
    }
}

static void
test_watchdogs(void)
{
    SetupWatchdog all[] = {
        { .driver = "iamt_wdt", .problem = "alarm", .is_current = true },
        { .driver = SETUP_SOFTDOG, .timeout_ms = 4000 },
        { .driver = "slow", .timeout_ms = 30000 },
        { .driver = "iTCO_wdt", .timeout_ms = 4000 },
        { .driver = "wdat_wdt", .timeout_ms = 4000 },
    };

    g_assert_null(setup_watchdog_choose(all, 1, true));
    for (size_t count = 2; count <= 4; count++) {
        g_assert_true(setup_watchdog_choose(all, count, true) == &all[count - 1]);
    }
    all[4].is_current = true;
    g_assert_true(setup_watchdog_choose(all, 5, false) == &all[4]);
    all[2].is_current = true;
    g_assert_true(setup_watchdog_choose(all, 4, true) == &all[2]);
    g_assert_true(setup_watchdog_choose(all, 4, false) == &all[3]);

    g_autofree char *rule = setup_watchdog_rule("a \"b\"*", "link");
    g_assert_nonnull(strstr(rule, "ATTR{identity}==\"a ?b??\", SYMLINK+=\"link\"\n"));
}

static void
test_link_file(void)
{
    g_autoptr(JsonObject) nic = q_json_parse_object(
        "{\"ifname\": \"eno1\", \"address\": \"02:00:00:00:00:01\", "
        "\"permaddr\": \"3c:00:00:00:00:02\", \"altnames\": [\"enp3s0\", \"ens9\"]}",
        -1, NULL);
    g_autofree char *text = setup_nic_link_file(nic, "bridge-ports enp3s0\n");

    g_assert_true(g_str_has_suffix(text,
                                   "[Match]\nPermanentMACAddress=3c:00:00:00:00:02\nType=ether\n"
                                   "\n[Link]\nName=eno1\nAlternativeName=enp3s0\n"));
    g_assert_false(setup_nic_has_kernel_name(nic));

    g_autofree char *path = setup_nic_reserve_file("enp3s0"),
                    *slot = setup_nic_reserve_file("ens9");
    g_assert_true(g_str_has_suffix(
        path, "[Match]\nProperty=ID_NET_NAME_PATH=enp3s0\n\n[Link]\nNamePolicy=mac\n"));
    g_assert_nonnull(strstr(slot, "ID_NET_NAME_SLOT=ens9\n"));
    g_assert_null(setup_nic_reserve_file("lan1"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/setup/zfs-versions", test_zfs_versions);
    g_test_add_func("/setup/headers", test_headers);
    g_test_add_func("/setup/watchdogs", test_watchdogs);
    g_test_add_func("/setup/link-file", test_link_file);
    return g_test_run();
}
