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
test_blocksize(void)
{
    static const struct {
        const char *level, *draid;
        guint disks;
        int ashift;
        const char *expected;
    } cases[] = {
        { "single", NULL, 1, 12, NULL },
        { "raid10", NULL, 4, 12, NULL },
        { "mirror", NULL, 2, 15, "32k" },
        { "raidz", NULL, 3, 12, "16k" }, /* 4 sectors take 6 */
        { "raidz", NULL, 4, 12, "64k" }, /* 8 take 12, and 16 take 22 */
        { "raidz", NULL, 5, 12, "32k" }, /* 4 take 6, and 8 take 10 */
        { "raidz", NULL, 5, 9, "16k" },
        { "raidz2", NULL, 6, 12, "16k" },
        { "raidz2", NULL, 10, 12, "64k" },
        { "raidz3", NULL, 11, 12, "32k" },
        { "raidz3", NULL, 200, 16, "128k" },
        { "draid2", NULL, 20, 12, "32k" },
        { "draid", "data=4,spares=1", 20, 12, "16k" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s of %u", cases[i].level, cases[i].disks);
        g_assert_cmpstr(
            disk_layout_blocksize(cases[i].level, cases[i].draid, cases[i].disks, cases[i].ashift),
            ==, cases[i].expected);
    }
    g_assert_true(disk_layout_is_wasteful(NULL, "16k"));
    g_assert_true(disk_layout_is_wasteful("16384", "32k"));
    g_assert_false(disk_layout_is_wasteful("1M", "128k"));
    g_assert_false(disk_layout_is_wasteful("4k", NULL));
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
    g_test_add_func("/disk-layout/blocksize", test_blocksize);
    return g_test_run();
}
