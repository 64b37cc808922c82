#include "storage/core/disk_layout.h"

static void
test_vdevs(void)
{
    static const struct {
        const char *level, *draid, *devices, *expected;
    } cases[] = {
        { "single", NULL, "a", "a" },
        { "single", NULL, "a b", "single needs exactly one disk" },
        { "single", NULL, "", "single needs exactly one disk" },
        { "mirror", NULL, "a", "mirror needs at least 2 disks" },
        { "mirror", NULL, "a b c", "mirror a b c" },
        { "raid10", NULL, "a b", "raid10 needs at least 4 disks" },
        { "raid10", NULL, "a b c d e", "raid10 needs an even number of disks" },
        { "raid10", NULL, "a b c d", "mirror a b mirror c d" },
        { "raidz", NULL, "a b c", "raidz a b c" },
        { "raidz3", NULL, "a b c d", "raidz3 needs at least 5 disks" },
        { "draid2", NULL, "a b c d", "draid2 a b c d" },
        { "draid", "data=2,spares=1", "a b c d", "draid:2d:1s a b c d" },
        { "draid2", "data=2,spares=1", "a b c d", "draid2 needs at least 5 disks" },
        { "draid", "data=0,spares=1", "a b c d", "draid-config: *" },
        { "mirror", "data=2,spares=1", "a b", "draid-config needs a draid level, not mirror" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) devices = g_strsplit(cases[i].devices, " ", -1);
        g_autoptr(GError) error = NULL;
        g_auto(GStrv) words = disk_layout_vdevs(cases[i].level, cases[i].draid, devices, &error);
        g_autofree char *got = words != NULL ? g_strjoinv(" ", words) : g_strdup(error->message);

        g_test_message("%s: %s", cases[i].level, got);
        g_assert_true(g_pattern_match_simple(cases[i].expected, got));
    }
}

static void
test_thin_metadata(void)
{
    g_assert_cmpuint(disk_layout_thin_metadata_bytes(0), ==, 16 << 20);
    g_assert_cmpuint(disk_layout_thin_metadata_bytes(UINT64_C(100) << 30), ==, 1 << 30);
    g_assert_cmpuint(disk_layout_thin_metadata_bytes(UINT64_C(1) << 50), ==, UINT64_C(15) << 30);
}

static void
test_unit_name(void)
{
    g_autofree char *name = disk_layout_unit_name("my-disk_1.a");

    g_assert_cmpstr(name, ==, "mnt-pve-my\\x2ddisk_1.a.mount");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/disk-layout/vdevs", test_vdevs);
    g_test_add_func("/disk-layout/thin-metadata", test_thin_metadata);
    g_test_add_func("/disk-layout/unit-name", test_unit_name);
    return g_test_run();
}
