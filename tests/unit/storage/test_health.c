#include <glib.h>
#include "storage/core/health.h"
#include "storage/core/mount_table.h"

/* Probes: o ok, s slow, f failed, b broken, d delayed. States after each: u unknown, o ok, s slow,
 * l lost. */
static const struct {
    const char *probes, *states;
} cases[] = {
    { "ooo", "ooo" },         { "fff", "ull" }, /* never seen, then lost */
    { "ofo", "ooo" },                           /* one failure is none */
    { "offoo", "oollo" },                       /* lost after two, back after two */
    { "offofoo", "oollllo" },                   /* one that comes and goes stays lost */
    { "ob", "ol" },           { "obfoo", "olllo" },   { "oso", "oso" },     { "osf", "oss" },
    { "offss", "oolls" },     { "oddddo", "osssso" }, /* a busy host loses no storage */
    { "ddo", "uuo" },         { "odb", "osl" },       { "odfdf", "osssl" }, { "obodo", "olllo" },
};

static void
test_sequences(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        StorageHealth health = { STORAGE_UNKNOWN };

        for (int n = 0; cases[i].probes[n] != '\0'; n++) {
            StorageState before = health.state;
            const char *letters = "osfbd";
            StorageProbe probe = 0;

            while (letters[probe] != cases[i].probes[n]) {
                probe++;
            }
            bool changed = storage_health_note(&health, probe, 1000 + n);
            g_test_message("%s at %d", cases[i].probes, n);
            g_assert_cmpint("uosl"[health.state], ==, cases[i].states[n]);
            g_assert_cmpint(changed, ==, before != health.state);
            if (changed) {
                g_assert_cmpint(health.since_s, ==, 1000 + n);
            }
        }
    }
}

/* Lost must be known within 10 s of the death, in the worst case. */
static void
test_in_time(void)
{
    g_assert_cmpint(STORAGE_PROBE_EVERY_MS + 2 * STORAGE_PROBE_LIMIT_MS, <, 10000);
}

static void
test_remote_paths(void)
{
    static const char mounts[] = "20 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
                                 "21 20 0:5 / /mnt/my\\040nas rw - nfs4 nas:/vms rw\n"
                                 "22 20 0:6 / /srv rw shared:2 master:1 - fuse.sshfs h: rw\n"
                                 "23 22 8:2 / /srv/disk rw - xfs /dev/sdb rw\n";

    g_assert_false(storage_path_is_remote(mounts, "/var/lib/vz"));
    g_assert_true(storage_path_is_remote(mounts, "/mnt/my nas"));
    g_assert_true(storage_path_is_remote(mounts, "/srv/images"));
    g_assert_false(storage_path_is_remote(mounts, "/srv2"));
    g_assert_false(storage_path_is_remote(mounts, "/srv/disk/images"));
}

static void
test_no_flush_options(void)
{
    static const char mounts[] = "20 1 8:1 / / rw - ext4 /dev/sda1 rw,errors=remount-ro\n"
                                 "21 20 8:2 / /fast rw - ext4 /dev/sdb rw,nobarrier\n"
                                 "22 21 0:5 / /fast/ram rw - tmpfs tmpfs rw,size=8k\n"
                                 "23 20 0:6 / /tree rw - btrfs /dev/sdc rw,subvol=/nobarrier\n"
                                 "24 20 0:7 / /top rw - overlay overlay rw,fsync=volatile\n";
    static const char *const paths[][2] = {
        { "/var/lib/vz", NULL }, { "/fast/images", "nobarrier" }, { "/fast/ram/images", NULL },
        { "/tree", NULL },       { "/top", "fsync=volatile" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        g_auto(MountEntry) mount = { 0 };

        g_assert_true(mount_table_find(mounts, paths[i][0], &mount));
        g_assert_cmpstr(mount_entry_no_flush_option(&mount), ==, paths[i][1]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/health/sequences", test_sequences);
    g_test_add_func("/storage/health/in-time", test_in_time);
    g_test_add_func("/storage/health/remote-paths", test_remote_paths);
    g_test_add_func("/storage/health/no-flush-options", test_no_flush_options);
    return g_test_run();
}
