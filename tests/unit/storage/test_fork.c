#include <fcntl.h>
#include <string.h>
#include "storage/volume/allocate.h"
#include "storage/volume/fork.h"
#include "storage/volume/volume.h"
#include "zfs_fuse.h"

/* Forks on zfs-fuse: neither of the two volumes may block what is done to the other. */

#define DISK "tank:vm-100-disk-0"
#define KEPT "tank:vm-100-diverged-1-0"
#define LATER "tank:vm-100-diverged-2-0"

#define MUST(function, ...)                                                                        \
    G_STMT_START                                                                                   \
    {                                                                                              \
        g_autoptr(GError) failure = NULL;                                                          \
        bool done = function(set, __VA_ARGS__, &failure);                                          \
        g_assert_no_error(failure);                                                                \
        g_assert_true(done);                                                                       \
    }                                                                                              \
    G_STMT_END

enum { MIB = 1 << 20 };

static StorageSet *set;

static void
put(const char *volid, const char *text)
{
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    g_assert_cmpint(fd, >=, 0);
    g_assert_cmpint(pwrite(fd, text, strlen(text) + 1, 0), ==, strlen(text) + 1);
    g_assert_true(fsync(fd) == 0 && close(fd) == 0);
}

/* @expected: the text at its start, a colon, and its snapshots */
static void
assert_volume(const char *volid, const char *expected)
{
    MUST(storage_open, volid);
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL), *content = NULL;
    g_autoptr(GPtrArray) snapshots = storage_snapshots_and_points(set, volid, NULL);

    g_assert_true(g_file_get_contents(path, &content, NULL, NULL));
    g_autoptr(GString) found = g_string_append_c(g_string_new(content), ':');
    for (guint i = 0; i < snapshots->len; i++) {
        g_string_append_printf(found, " %s", ((StorageSnapshot *)snapshots->pdata[i])->name);
    }
    g_assert_cmpstr(found->str, ==, expected);
}

static void
rename_to(const char *from, const char *to)
{
    g_autoptr(GError) error = NULL;

    g_free(storage_rename(set, NULL, from, 100, strchr(to, ':') + 1, &error));
    g_assert_no_error(error);
}

static void
write_snapshot(const char *name)
{
    put(DISK, name);
    MUST(storage_snapshot, DISK, name);
}

static void
set_aside(const char *name)
{
    g_autoptr(GError) error = NULL;

    g_free(storage_alloc(set, NULL, "tank", 100, "vm-100-disk-0", "raw", MIB, &error));
    g_assert_no_error(error);
    write_snapshot("old");
    write_snapshot("base");
    write_snapshot("own");
    put(DISK, "mine");
    rename_to(DISK, name);
}

static void
free_last(const char *volid)
{
    MUST(storage_free, NULL, volid);
    g_assert_false(shell("zfs list -H -t all -o name | grep vm-100"));
}

static void
test_remove_origin(void)
{
    set_aside(KEPT);
    /* As after a power cut between the clone and its promotion. */
    g_assert_true(shell("zfs clone tank/vm-100-diverged-1-0@base tank/vm-100-disk-0"));
    MUST(storage_fork, NULL, KEPT, "base", DISK);
    assert_volume(DISK, "base: old base");
    assert_volume(KEPT, "mine: own");

    MUST(storage_snapshot_remove, DISK, "base");
    assert_volume(DISK, "base: old");
    MUST(storage_resize, NULL, DISK, 2 * (uint64_t)MIB);
    MUST(storage_rollback, DISK, "old");
    assert_volume(DISK, "old: old");
    g_autoptr(StorageVolume) volume = storage_volume_stat(set, DISK, NULL);
    g_assert_cmpuint(volume->size_bytes, ==, MIB);
    write_snapshot("base");
    assert_volume(KEPT, "mine: own");

    MUST(storage_free, NULL, KEPT);
    assert_volume(DISK, "base: old base");
    g_assert_false(shell("zfs list -H -t all -o name | grep __deleted"));
    free_last(DISK);
}

static void
test_free_origin(void)
{
    set_aside(KEPT);
    MUST(storage_fork, NULL, KEPT, "base", DISK);
    write_snapshot("next");
    put(DISK, "later");
    rename_to(DISK, LATER);
    MUST(storage_fork, NULL, LATER, "next", DISK);
    MUST(storage_snapshot_remove, DISK, "base");

    MUST(storage_free, NULL, DISK);
    assert_volume(LATER, "later: old next");
    MUST(storage_free, NULL, LATER);
    assert_volume(KEPT, "mine: old own");
    free_last(KEPT);
}

static void
test_reclaim(void)
{
    set_aside(KEPT);
    MUST(storage_fork, NULL, KEPT, "base", DISK);
    write_snapshot("next");
    rename_to(DISK, LATER);
    rename_to(KEPT, DISK);
    MUST(storage_fork_reclaim, DISK);
    assert_volume(DISK, "mine: old base own");
    assert_volume(LATER, "next: next");
    MUST(storage_free, NULL, LATER);
    free_last(DISK);
}

static void
test_present_content(void)
{
    set_aside(KEPT);
    MUST(storage_fork, NULL, KEPT, NULL, DISK);
    assert_volume(DISK, "mine:");
    write_snapshot("old");
    assert_volume(KEPT, "mine: old base own");
    MUST(storage_free, NULL, KEPT);
    assert_volume(DISK, "old: old");
    free_last(DISK);
}

static void
test_stage(void)
{
    set_aside(KEPT);
    MUST(storage_fork, NULL, KEPT, "base", DISK);
    MUST(storage_stage_begin, DISK, "base");
    MUST(storage_stage_commit, DISK);
    assert_volume(DISK, "base: old base");
    MUST(storage_stage_begin, DISK, "old");
    MUST(storage_stage_commit, DISK);
    assert_volume(DISK, "old: old");
    assert_volume(KEPT, "mine: base own");
    MUST(storage_free, NULL, KEPT);
    free_last(DISK);
}

static void
test_held(void)
{
    set_aside(KEPT);
    g_assert_true(shell("zfs hold tool tank/vm-100-diverged-1-0@old"));
    g_assert_true(shell("zfs hold tool tank/vm-100-diverged-1-0@own"));
    MUST(storage_fork, NULL, KEPT, "base", DISK);
    MUST(storage_free, NULL, KEPT);
    g_assert_null(storage_volume_stat(set, KEPT, NULL));
    assert_volume(DISK, "base: old base");
    g_assert_true(shell("zfs release tool tank/vm-100-disk-0@old"));
    MUST(storage_free, NULL, DISK);
    g_assert_true(shell("zfs release tool $(zfs list -H -t snapshot -o name | grep @own)"));
    MUST(storage_stage_drop, DISK);
    g_assert_false(shell("zfs list -H -t all -o name | grep vm-100"));
}

static int
run_tests(void)
{
    if (!shell(ZFS_FUSE_SETUP)) {
        g_print("1..0 # SKIP no zfs-fuse on this machine\n");
        return 77;
    }
    set = storage_set_parse("zfspool: tank\n\tpool tank\n\tmountpoint /var/lib/tank\n"
                            "\tcontent images\n",
                            "node1");
    g_test_add_func("/storage/fork/remove-origin", test_remove_origin);
    g_test_add_func("/storage/fork/free-origin", test_free_origin);
    g_test_add_func("/storage/fork/reclaim", test_reclaim);
    g_test_add_func("/storage/fork/present-content", test_present_content);
    g_test_add_func("/storage/fork/stage", test_stage);
    g_test_add_func("/storage/fork/held", test_held);
    return g_test_run();
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    return run_in_namespaces(run_tests);
}
