#include <fcntl.h>
#include <gio/gio.h>
#include <linux/fs.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "storage/plugins/changes_priv.h"
#include "storage/volume/allocate.h"
#include "storage/volume/changes.h"
#include "storage/volume/volume.h"
#include "sys/process.h"
#include "zfs_fuse.h"

/* Random histories of a disk on a real btrfs and on zfs-fuse. They are fixed unless the test is run
 * with `-m thorough`, which takes them from --seed. */

enum { KIB = 1024, MIB = 1024 * KIB, DISK_BYTES = 6 * MIB, SNAPSHOTS = 8, OPERATIONS_MAX = 12 };

typedef struct {
    const char *storage;
    const char *setup;
    bool is_zfs;
} Kind;

static const Kind btrfs = { "tree",
                            "truncate -s 512M /var/lib/tree.img && mkfs.btrfs -q /var/lib/tree.img "
                            "&& mount -o loop /var/lib/tree.img /var/lib/tree" };
static const Kind btrfs_nocow = { "nocow", "mountpoint -q /var/lib/tree" };
static const Kind zfs = { "tank", ZFS_FUSE_SETUP, true };

static StorageSet *set;

typedef struct {
    const Kind *kind;
    char *volid, *path;
    GRand *dice;
    GHashTable *contents; /* snapshot -> GBytes */
} Disk;

static void
disk_clear(Disk *disk)
{
    g_free(disk->volid);
    g_free(disk->path);
    g_clear_pointer(&disk->dice, g_rand_free);
    g_clear_pointer(&disk->contents, g_hash_table_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Disk, disk_clear)

static bool
disk_create(Disk *disk, const Kind *kind)
{
    static const Kind *ready;
    g_autoptr(GError) error = NULL;

    if ((ready == NULL || ready != kind) && !shell(kind->setup)) {
        g_test_skip(kind->is_zfs ? "no zfs-fuse on this machine" : "no btrfs on this machine");
        return false;
    }
    ready = disk->kind = kind;
    disk->volid = storage_alloc(set, NULL, kind->storage, 100, NULL, "raw", DISK_BYTES, &error);
    g_assert_no_error(error);
    disk->path = storage_path(set, disk->volid, NULL, NULL, NULL, NULL);
    disk->dice = g_rand_new_with_seed(g_test_thorough() ? g_test_rand_int() : 1);
    disk->contents =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_bytes_unref);
    return true;
}

static void
fill(const Disk *disk, off_t offset, size_t length, int value)
{
    g_autofree void *bytes = memset(g_malloc(length), value, length);
    int fd = open(disk->path, O_WRONLY | O_CLOEXEC);

    g_assert_cmpint(pwrite(fd, bytes, length, offset), ==, length);
    g_assert_cmpint(close(fd), ==, 0);
}

static void
punch(const Disk *disk, off_t offset, off_t length)
{
    int fd = open(disk->path, O_WRONLY | O_CLOEXEC);

    g_assert_no_errno(fallocate(fd, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE, offset, length));
    close(fd);
}

static void
change_at_random(const Disk *disk)
{
    int fd = open(disk->path, O_RDWR | O_CLOEXEC);
    g_assert_cmpint(fd, >=, 0);
    int size = (int)lseek(fd, 0, SEEK_END), unit = g_rand_boolean(disk->dice) ? 512 : 64 * KIB;
    int offset = g_rand_int_range(disk->dice, 0, size / unit) * unit;
    int length = g_rand_int_range(disk->dice, 1, 40) * unit;
    int keep = FALLOC_FL_KEEP_SIZE;

    length = MIN(length, size - offset);
    /* zfs-fuse has neither fallocate() nor reflinks; it compresses zeroes to holes. */
    switch (g_rand_int_range(disk->dice, 0, disk->kind->is_zfs ? 7 : 11)) {
    case 0:
    case 1:
        fill(disk, offset, length, 0);
        break;
    case 2:
        g_assert_cmpint(ftruncate(fd, size + length), ==, 0);
        break;
    case 3:
        g_assert_true(ftruncate(fd, offset) == 0 && ftruncate(fd, size) == 0);
        break;
    case 7:
    case 8:
        punch(disk, offset, length);
        break;
    case 9:
        g_assert_cmpint(fallocate(fd, keep | FALLOC_FL_ZERO_RANGE, offset, length), ==, 0);
        break;
    case 10: {
        struct file_clone_range range = { fd, 0, MIB, 2 * (uint64_t)MIB };

        g_assert_cmpint(ioctl(fd, FICLONERANGE, &range), ==, 0);
        break;
    }
    default:
        fill(disk, offset, length, g_rand_int_range(disk->dice, 1, 256));
    }
    close(fd);
}

static void
snapshot(const Disk *disk, const char *name)
{
    g_autoptr(GError) error = NULL;
    char *content = NULL;
    gsize length = 0;

    g_assert_true(g_file_get_contents(disk->path, &content, &length, NULL));
    g_hash_table_insert(disk->contents, g_strdup(name), g_bytes_new_take(content, length));
    storage_snapshot(set, disk->volid, name, &error);
    g_assert_no_error(error);
}

static void
assert_within(const GArray *ranges, uint64_t size)
{
    g_assert_null(q_ranges_next(ranges, size));
}

/* Applies the changes to the base's content, which must give the snapshot's.
 * Returns: the number of written bytes */
static uint64_t
check(const Disk *disk, const char *base, const char *name)
{
    g_autoptr(GArray) written = NULL, holes = NULL;
    g_autoptr(GError) error = NULL;
    gsize old_size, size;
    const char *old = g_bytes_get_data(g_hash_table_lookup(disk->contents, base), &old_size);
    const char *new = g_bytes_get_data(g_hash_table_lookup(disk->contents, name), &size);
    g_autofree char *copy = memcpy(g_malloc0(size), old, MIN(size, old_size));

    storage_changes(set, disk->volid, base, name, &written, &holes, &error);
    g_assert_no_error(error);
    assert_within(written, size);
    assert_within(holes, size);
    for (guint i = 0; i < written->len; i++) {
        QRange range = g_array_index(written, QRange, i);

        memcpy(copy + range.start, new + range.start, range.end - range.start);
    }
    for (guint i = 0; i < holes->len; i++) {
        QRange range = g_array_index(holes, QRange, i);

        memset(copy + range.start, 0, range.end - range.start);
    }
    if (memcmp(copy, new, size) != 0) {
        g_error("the changes of %s from %s to %s are wrong", disk->volid, base, name);
    }
    return q_ranges_bytes(written);
}

static void
test_histories(gconstpointer kind)
{
    g_auto(Disk) disk = { 0 };
    char names[SNAPSHOTS][4];

    if (!disk_create(&disk, kind)) {
        return;
    }
    for (int i = 0; i < SNAPSHOTS; i++) {
        if (i % 3 == 2) {
            int to = disk.kind->is_zfs ? i - 1 : g_rand_int_range(disk.dice, 0, i);

            change_at_random(&disk);
            g_assert_true(storage_rollback(set, disk.volid, names[to], NULL));
        }
        for (int left = g_rand_int_range(disk.dice, 0, OPERATIONS_MAX); left > 0; left--) {
            change_at_random(&disk);
        }
        g_snprintf(names[i], sizeof names[i], "s%d", i);
        snapshot(&disk, names[i]);
    }
    for (int base = 0; base < SNAPSHOTS; base++) {
        for (int i = disk.kind->is_zfs ? base : 0; i < SNAPSHOTS; i++) {
            check(&disk, names[base], names[i]);
        }
    }
}

static bool
covers(const GArray *ranges, uint64_t offset, uint64_t length)
{
    const QRange *range = q_ranges_next(ranges, offset);

    return range != NULL && range->start <= offset && range->end >= offset + length;
}

static void
test_precision(gconstpointer kind)
{
    const uint64_t huge_bytes = (uint64_t)8 << 40;
    g_auto(Disk) disk = { 0 };
    g_autoptr(GArray) written = NULL, holes = NULL;
    g_autoptr(GError) error = NULL;

    if (!disk_create(&disk, kind)) {
        return;
    }
    fill(&disk, 0, DISK_BYTES, 1);
    snapshot(&disk, "full");
    snapshot(&disk, "same");
    g_assert_cmpuint(check(&disk, "full", "same"), ==, 0);
    fill(&disk, MIB, 512, 2);
    snapshot(&disk, "sector");
    g_assert_cmpuint(check(&disk, "full", "sector"), <=, 16 * (uint64_t)KIB);

    g_assert_cmpint(truncate(disk.path, (off_t)huge_bytes), ==, 0);
    fill(&disk, (off_t)huge_bytes / 2, 512, 3);
    g_assert_true(storage_snapshot(set, disk.volid, "huge", NULL));
    g_assert_true(storage_changes(set, disk.volid, "sector", "huge", &written, &holes, NULL));
    g_assert_cmpuint(q_ranges_bytes(written), <=, MIB);
    g_assert_cmpuint(q_ranges_next(written, DISK_BYTES)->start, ==, huge_bytes / 2);
    g_clear_pointer(&written, g_array_unref);
    g_clear_pointer(&holes, g_array_unref);

    g_assert_false(storage_changes(set, disk.volid, "none", "huge", &written, &holes, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    if (disk.kind->is_zfs) {
        return; /* zfs-fuse runs out of memory when it truncates terabytes */
    }
    g_assert_no_errno(truncate(disk.path, 0));
    g_assert_no_errno(truncate(disk.path, (off_t)huge_bytes));
    g_assert_true(storage_snapshot(set, disk.volid, "emptied", NULL));
    g_assert_true(storage_changes(set, disk.volid, "huge", "emptied", &written, &holes, NULL));
    g_assert_cmpuint(written->len, ==, 0);
    g_assert_true(covers(holes, 0, DISK_BYTES) && covers(holes, huge_bytes / 2, 512));
}

/* A disk of terabytes that has data only at some offsets, and holes of many GiB. */
static void
test_sparse_histories(gconstpointer kind)
{
    enum { ISLANDS = 16 };
    off_t offsets[ISLANDS + 1] = { 0 };
    int values[ISLANDS] = { 0 }, before[ISLANDS];
    g_auto(Disk) disk = { 0 };

    if (!disk_create(&disk, kind)) {
        return;
    }
    for (int i = 1; i <= ISLANDS; i++) {
        offsets[i] = offsets[i - 1] + ((off_t)MIB << g_rand_int_range(disk.dice, 8, 20));
    }
    g_assert_cmpint(truncate(disk.path, offsets[ISLANDS]), ==, 0);
    for (int round = 0; round < SNAPSHOTS; round++) {
        g_autofree char *base = g_strdup_printf("s%d", round - 1);
        g_autofree char *name = g_strdup_printf("s%d", round);
        g_autoptr(GArray) written = NULL, holes = NULL;
        int from = g_rand_int_range(disk.dice, 0, ISLANDS);
        int to = g_rand_int_range(disk.dice, from + 1, ISLANDS + 1);

        memcpy(before, values, sizeof values);
        for (int i = from; disk.kind->is_zfs && i < to; i++) {
            fill(&disk, offsets[i], 512, 0);
        }
        if (!disk.kind->is_zfs) {
            punch(&disk, offsets[from], offsets[to] - offsets[from]);
        }
        for (int i = 0; i < ISLANDS; i++) {
            values[i] = i >= from && i < to ? 0 : values[i];
            if (g_rand_int_range(disk.dice, 0, 3) == 0) {
                values[i] = round + 1;
                fill(&disk, offsets[i], 512, values[i]);
            }
        }
        g_assert_true(storage_snapshot(set, disk.volid, name, NULL));
        if (round == 0) {
            continue;
        }
        g_assert_true(storage_changes(set, disk.volid, base, name, &written, &holes, NULL));
        for (int i = 0; i < ISLANDS; i++) {
            g_assert_true(covers(written, offsets[i], 512)
                          || values[i] == (covers(holes, offsets[i], 512) ? 0 : before[i]));
        }
    }
}

static void
test_replaced(gconstpointer kind)
{
    g_auto(Disk) disk = { 0 };

    if (!disk_create(&disk, kind)) {
        return;
    }
    fill(&disk, 0, DISK_BYTES, 1);
    snapshot(&disk, "first");
    fill(&disk, MIB, MIB, 2);
    snapshot(&disk, "second");
    g_autofree char *line = g_strdup_printf(
        "cd $(dirname %s) && truncate -s 7M new && echo x | dd of=new conv=notrunc && "
        "mv new disk.raw",
        disk.path);
    g_assert_true(shell(line));
    snapshot(&disk, "replaced");
    check(&disk, "second", "replaced");
    check(&disk, "first", "second");
}

static void
test_cancelled(gconstpointer kind)
{
    g_auto(Disk) disk = { 0 };
    g_autoptr(GArray) written = NULL, holes = NULL;
    g_autoptr(GCancellable) cancellable = g_cancellable_new();
    g_autoptr(GError) error = NULL;

    if (!disk_create(&disk, kind)) {
        return;
    }
    snapshot(&disk, "empty");
    fill(&disk, 0, DISK_BYTES, 1);
    snapshot(&disk, "full");
    g_cancellable_cancel(cancellable);
    g_cancellable_push_current(cancellable);
    g_assert_false(storage_changes(set, disk.volid, "empty", "full", &written, &holes, &error));
    g_cancellable_pop_current(cancellable);
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_cmpuint(check(&disk, "empty", "full"), ==, DISK_BYTES);
}

static bool
cancel_on_output(gpointer cancellable, const uint8_t *bytes, size_t length, GError **error)
{
    g_cancellable_cancel(cancellable);
    return true;
}

static void
test_silent_tool(void)
{
    const char *const argv[] = { "sh", "-c", "echo; sleep 1000", NULL };
    g_autoptr(GCancellable) cancellable = g_cancellable_new();
    g_autoptr(GError) error = NULL;

    g_cancellable_push_current(cancellable);
    g_assert_false(storage_changes_read(argv, cancel_on_output, cancellable, &error));
    g_cancellable_pop_current(cancellable);
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
}

static void
test_unsupported(void)
{
    g_autoptr(GArray) written = NULL, holes = NULL;
    g_autoptr(GError) error = NULL;

    g_assert_false(
        storage_changes(set, "files:100/vm-100-disk-0.qcow2", "a", "b", &written, &holes, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
}

static void
add_tests(const char *name, const Kind *kind)
{
    static const struct {
        const char *name;
        GTestDataFunc run;
    } tests[] = { { "histories", test_histories },
                  { "sparse-histories", test_sparse_histories },
                  { "precision", test_precision },
                  { "replaced", test_replaced },
                  { "cancelled", test_cancelled } };

    for (guint i = 0; i < G_N_ELEMENTS(tests); i++) {
        g_autofree char *path = g_strdup_printf("/storage/changes/%s/%s", name, tests[i].name);

        g_test_add_data_func(path, kind, tests[i].run);
    }
}

/* The tests run in a child, whose namespaces take the mounts and zfs-fuse with them. */
static int
run_tests(void)
{
    g_assert_true(shell("mkdir /var/lib/tree"));
    set = storage_set_parse("dir: files\n\tpath /var/lib/files\n\tcontent images\n\n"
                            "btrfs: tree\n\tpath /var/lib/tree/cow\n\tcontent images\n\n"
                            "btrfs: nocow\n\tpath /var/lib/tree/nocow\n\tcontent images\n"
                            "\tnocow 1\n\n"
                            "zfspool: tank\n\tpool tank\n\tmountpoint /var/lib/tank\n"
                            "\tcontent images\n",
                            "node1");
    g_test_add_func("/storage/changes/unsupported", test_unsupported);
    g_test_add_func("/storage/changes/silent-tool", test_silent_tool);
    add_tests("btrfs", &btrfs);
    add_tests("btrfs-nocow", &btrfs_nocow);
    add_tests("zfs", &zfs);
    return g_test_run();
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    return run_in_namespaces(run_tests);
}
