#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>
#include "storage/volume/allocate.h"
#include "storage/volume/transfer.h"

/* On a real btrfs in a file; where this machine gives none, the tests are skipped and say so. */

#define IMAGE_BYTES "256M"

typedef struct {
    char *path;
    StorageSet *set;
} Place;

static int
sh(const char *format, ...)
{
    va_list args;
    int status = -1;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    const char *const argv[] = { "sh", "-c", line, NULL };
    g_assert_true(
        g_spawn_sync(NULL, (char **)argv, NULL,
                     G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL | G_SPAWN_STDERR_TO_DEV_NULL,
                     NULL, NULL, NULL, NULL, &status, NULL));
    return status;
}

static bool
place(Place *p)
{
    g_autofree char *text = NULL;

    p->path = g_dir_make_tmp("btrfs-XXXXXX", NULL);
    if (sh("truncate -s " IMAGE_BYTES " %s/img && mkfs.btrfs -q %s/img && mkdir %s/mnt && "
           "mount -o loop %s/img %s/mnt",
           p->path, p->path, p->path, p->path, p->path)
        != 0) {
        sh("rm -rf %s", p->path);
        g_test_skip("no btrfs on this machine");
        return false;
    }
    text = g_strdup_printf("btrfs: one\n\tpath %s/mnt/one\n\tcontent images\n\n"
                           "btrfs: two\n\tpath %s/mnt/two\n\tcontent images\n",
                           p->path, p->path);
    p->set = storage_set_parse(text, "node1");
    return true;
}

static void
place_end(Place *p)
{
    storage_set_free(p->set);
    g_assert_cmpint(sh("umount %s/mnt && rm -rf %s", p->path, p->path), ==, 0);
    g_free(p->path);
}

static void
put(const Place *p, const char *volid, const char *text)
{
    g_autofree char *path = storage_path(p->set, volid, NULL, NULL, NULL, NULL);
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    g_assert_cmpint(pwrite(fd, text, strlen(text), 0), ==, strlen(text));
    close(fd);
}

static char *
get(const Place *p, const char *volid)
{
    g_autofree char *path = storage_path(p->set, volid, NULL, NULL, NULL, NULL);
    char text[8] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return NULL;
    }
    g_assert_cmpint(pread(fd, text, sizeof text - 1, 0), >=, 0);
    close(fd);
    return g_strdup(text);
}

#define assert_reads(p, volid, text)                                                               \
    do {                                                                                           \
        g_autofree char *read_text = get(p, volid);                                                \
        g_assert_cmpstr(read_text, ==, text);                                                      \
    } while (0)

static void
test_life(void)
{
    Place p = { 0 };
    g_autoptr(GError) error = NULL;

    if (!place(&p)) {
        return;
    }
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(disk, ==, "one:100/vm-100-disk-0.raw");
    put(&p, disk, "first");
    g_assert_true(storage_snapshot(p.set, disk, "s1", &error));
    put(&p, disk, "later");
    g_autofree char *clone = storage_clone(p.set, NULL, disk, "s1", 101, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(clone, ==, "one:101/vm-101-disk-0.raw");
    assert_reads(&p, clone, "first");
    g_assert_true(storage_rollback(p.set, disk, "s1", &error));
    g_assert_no_error(error);
    assert_reads(&p, disk, "first");
    g_assert_true(storage_resize(p.set, NULL, disk, 8 << 20, &error));
    g_autoptr(StorageVolume) stat = storage_volume_stat(p.set, disk, &error);
    g_assert_cmpuint(stat->size_bytes, ==, 8 << 20);

    g_autofree char *given = storage_rename(p.set, NULL, disk, 102, NULL, &error);
    g_assert_no_error(error);
    g_autoptr(GPtrArray) snapshots = storage_snapshots(p.set, given, &error);
    g_assert_cmpuint(snapshots->len, ==, 1); /* they go with the volume */
    g_assert_true(storage_snapshot_remove(p.set, given, "s1", &error));
    g_autofree char *template = storage_make_template(p.set, NULL, given, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(template, ==, "one:102/base-102-disk-0.raw");
    g_autofree char *from_template = storage_clone(p.set, NULL, template, NULL, 103, &error);
    assert_reads(&p, from_template, "first");
    put(&p, from_template, "other");
    assert_reads(&p, template, "first");

    g_autoptr(GPtrArray) volumes =
        storage_list(storage_get(p.set, "one", NULL), "images", 0, &error);
    g_assert_cmpuint(volumes->len, ==, 3);
    for (guint i = 0; i < volumes->len; i++) {
        g_assert_true(
            storage_free(p.set, NULL, ((StorageVolume *)volumes->pdata[i])->volid, &error));
        g_assert_no_error(error);
    }
    place_end(&p);
}

/* Sends through a file: what arrived, and what did not. */
static void
move_snapshot(const Place *p, const char *from, const char *base, const char *snapshot,
              const char *to, off_t cut)
{
    g_autofree char *file = g_build_filename(p->path, "stream", NULL);
    g_autoptr(GError) error = NULL;
    int fd = open(file, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    g_assert_true(storage_send(p->set, from, base, snapshot, fd, &error));
    g_assert_no_error(error);
    if (cut > 0) {
        g_assert_cmpint(ftruncate(fd, lseek(fd, 0, SEEK_END) - cut), ==, 0);
    }
    lseek(fd, 0, SEEK_SET);
    bool ok = storage_receive(p->set, to, base, snapshot, fd, &error);
    if (cut == 0) {
        g_assert_no_error(error);
    }
    g_assert_cmpint(ok, ==, cut == 0);
    close(fd);
}

static void
test_send(void)
{
    Place p = { 0 };
    g_autoptr(GError) error = NULL;
    const char *replica = "two:100/vm-100-disk-7.raw";

    if (!place(&p)) {
        return;
    }
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, &error);
    put(&p, disk, "one");
    g_assert_true(storage_snapshot(p.set, disk, "a", &error));
    move_snapshot(&p, disk, NULL, "a", replica, 0);
    assert_reads(&p, replica, "one");

    put(&p, disk, "two");
    g_assert_true(storage_snapshot(p.set, disk, "b", &error));
    move_snapshot(&p, disk, "a", "b", replica, 20); /* cut off: the replica is as before */
    assert_reads(&p, replica, "one");
    g_autoptr(GPtrArray) before = storage_snapshots(p.set, replica, &error);
    g_assert_cmpuint(before->len, ==, 1);
    move_snapshot(&p, disk, "a", "b", replica, 0);
    assert_reads(&p, replica, "two");

    /* Both sides name their snapshots alike, by which the next base is found. */
    g_autoptr(GPtrArray) ours = storage_snapshots(p.set, disk, &error);
    g_autoptr(GPtrArray) theirs = storage_snapshots(p.set, replica, &error);
    g_assert_cmpuint(theirs->len, ==, 2);
    for (guint i = 0; i < 2; i++) {
        const StorageSnapshot *one = ours->pdata[i], *other = theirs->pdata[i];
        g_assert_cmpstr(one->name, ==, other->name);
        g_assert_cmpstr(one->id, ==, other->id);
    }
    place_end(&p);
}

static bool
stage(const Place *p, const Place *there, const char *from, const char *base, const char *snapshot,
      const char *to, off_t cut)
{
    g_autofree char *file = g_build_filename(p->path, "stream", NULL);
    int fd = open(file, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    g_assert_true(storage_send(p->set, from, base, snapshot, fd, NULL));
    g_assert_cmpint(ftruncate(fd, lseek(fd, 0, SEEK_END) - cut), ==, 0);
    lseek(fd, 0, SEEK_SET);
    g_assert_true(storage_stage_begin(there->set, to, base, NULL));
    bool ok = storage_stage_receive(there->set, to, snapshot, fd, NULL);
    close(fd);
    return ok;
}

/* Until the commit a copy keeps all it has, also what no snapshot holds. */
static void
test_stage(void)
{
    const char *copy = "two:100/vm-100-disk-7.raw", *point = "__replicate_100-0_1__";
    Place p = { 0 };

    if (!place(&p)) {
        return;
    }
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, NULL);
    g_assert_true(storage_snapshot(p.set, disk, "a", NULL));
    g_assert_true(stage(&p, &p, disk, NULL, "a", copy, 0)
                  && storage_stage_commit(p.set, copy, NULL));
    put(&p, copy, "old");
    put(&p, disk, "new");
    g_assert_true(storage_snapshot(p.set, disk, point, NULL));

    g_assert_false(stage(&p, &p, disk, "a", point, copy, 20));
    g_assert_true(stage(&p, &p, disk, "a", point, copy, 0));
    g_assert_true(storage_stage_drop(p.set, copy, NULL) && storage_stage_commit(p.set, copy, NULL));
    assert_reads(&p, copy, "old");

    g_assert_true(stage(&p, &p, disk, "a", point, copy, 0));
    for (int again = 0; again < 2; again++) {
        g_assert_true(storage_stage_commit(p.set, copy, NULL));
        assert_reads(&p, copy, "new");
    }
    g_autoptr(GPtrArray) all = storage_snapshots_and_points(p.set, copy, NULL);
    g_autoptr(GPtrArray) shown = storage_snapshots(p.set, copy, NULL);
    g_assert_cmpuint(all->len, ==, 2);
    g_assert_cmpuint(shown->len, ==, 1);
    place_end(&p);
}

/* What cannot be cleared away holds up the next copy, not the guest that needs this one. */
static void
test_stage_stuck(void)
{
    const char *stuck = "%s %s/mnt/one/images/100/.vm-100-disk-0.next/stuck";
    Place p = { 0 };

    if (!place(&p)) {
        return;
    }
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, NULL);
    g_assert_true(storage_stage_begin(p.set, disk, NULL, NULL));
    g_assert_cmpint(sh(stuck, "touch", p.path), ==, 0);
    g_assert_true(storage_stage_drop(p.set, disk, NULL));
    g_assert_false(storage_stage_begin(p.set, disk, NULL, NULL));
    g_assert_cmpint(sh(stuck, "rm", p.path), ==, 0);
    g_assert_true(storage_stage_begin(p.set, disk, NULL, NULL));
    place_end(&p);
}

static void
test_free_leftovers(void)
{
    Place p = { 0 };

    if (!place(&p)) {
        return;
    }
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, NULL);
    g_assert_true(storage_snapshot(p.set, disk, "a", NULL));
    g_assert_true(storage_stage_begin(p.set, disk, "a", NULL));
    g_assert_cmpint(sh("btrfs subvolume create %s/mnt/one/images/100/.vm-100-disk-0.new", p.path),
                    ==, 0);
    g_assert_true(storage_free(p.set, NULL, disk, NULL));
    g_assert_cmpint(sh("test ! -e %s/mnt/one/images/100", p.path), ==, 0);
    place_end(&p);
}

/* After a rollback a stream clones from its base, which the node that it goes back to has made. */
static void
test_stage_back(void)
{
    Place a = { 0 }, b = { 0 };
    const char *dd = "dd if=/dev/urandom of=%s bs=64k conv=notrunc %s";

    if (!place(&a) || !place(&b)) {
        return;
    }
    g_autofree char *disk = storage_alloc(a.set, NULL, "one", 100, NULL, NULL, 4 << 20, NULL);
    g_autofree char *image = storage_path(a.set, disk, NULL, NULL, NULL, NULL);
    g_assert_cmpint(sh(dd, image, "count=64"), ==, 0);
    g_assert_true(storage_snapshot(a.set, disk, "1", NULL));
    g_assert_cmpint(sh(dd, image, "seek=8 count=1"), ==, 0);
    g_assert_true(storage_snapshot(a.set, disk, "2", NULL));
    g_assert_true(stage(&a, &b, disk, NULL, "1", disk, 0)
                  && storage_stage_commit(b.set, disk, NULL));
    g_assert_true(stage(&a, &b, disk, "1", "2", disk, 0)
                  && storage_stage_commit(b.set, disk, NULL));

    g_assert_true(storage_rollback(b.set, disk, "1", NULL)
                  && storage_snapshot(b.set, disk, "3", NULL));
    g_assert_true(stage(&b, &a, disk, "2", "3", disk, 0)
                  && storage_stage_commit(a.set, disk, NULL));
    g_assert_cmpint(sh("cd %s/mnt/one/images/100 && cmp *-0/disk.raw *@1/disk.raw", a.path), ==, 0);
    place_end(&a);
    place_end(&b);
}

/* As `pvesm export` and `import`: a snapshot is made for the way, and no volume is replaced. */
static void
test_transfer(void)
{
    static const StorageTransfer transfer = { .format = "btrfs" };
    Place p = { 0 };
    g_autoptr(GError) error = NULL;
    const char *copy = "two:100/vm-100-disk-7.raw";

    if (!place(&p)) {
        return;
    }
    g_autofree char *file = g_build_filename(p.path, "stream", NULL);
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, &error);
    int fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    put(&p, disk, "one");
    g_assert_true(storage_export(p.set, disk, &transfer, fd, &error));
    lseek(fd, 0, SEEK_SET);
    g_autofree char *made = storage_import(p.set, NULL, copy, &transfer, false, fd, &error);
    g_assert_no_error(error);
    assert_reads(&p, made, "one");
    put(&p, copy, "own");
    lseek(fd, 0, SEEK_SET);
    g_assert_null(storage_import(p.set, NULL, copy, &transfer, false, fd, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_EXISTS);
    assert_reads(&p, copy, "own");
    g_clear_error(&error);
    lseek(fd, 0, SEEK_SET);
    g_autofree char *other = storage_import(p.set, NULL, copy, &transfer, true, fd, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(other, ==, "two:100/vm-100-disk-0.raw"); /* with another number */
    assert_reads(&p, other, "one");
    g_autoptr(GPtrArray) ours = storage_snapshots(p.set, disk, NULL);
    g_autoptr(GPtrArray) theirs = storage_snapshots(p.set, copy, NULL);
    g_assert_cmpuint(ours->len + theirs->len, ==, 0);
    close(fd);
    place_end(&p);
}

/* Older snapshots travel first, each as what has changed since the one before. */
static void
test_transfer_list(void)
{
    static const char *const older[] = { "a", "b", NULL };
    StorageTransfer transfer = { .format = "btrfs", .with_snapshots = true };
    Place p = { 0 };
    g_autoptr(GError) error = NULL;
    const char *copy = "two:100/vm-100-disk-7.raw";

    if (!place(&p)) {
        return;
    }
    g_autofree char *file = g_build_filename(p.path, "stream", NULL);
    g_autofree char *disk = storage_alloc(p.set, NULL, "one", 100, NULL, NULL, 4 << 20, &error);
    int fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    for (int i = 0; i < 2; i++) {
        put(&p, disk, older[i]);
        g_assert_true(storage_snapshot(p.set, disk, older[i], &error));
    }
    put(&p, disk, "now");
    g_assert_false(storage_export(p.set, disk, &transfer, fd, &error)); /* they would be lost */
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_clear_error(&error);
    transfer.older = older;
    g_assert_true(storage_export(p.set, disk, &transfer, fd, &error));
    lseek(fd, 0, SEEK_SET);
    g_autofree char *made = storage_import(p.set, NULL, copy, &transfer, false, fd, &error);
    g_assert_no_error(error);
    assert_reads(&p, made, "now");
    g_autoptr(GPtrArray) theirs = storage_snapshots(p.set, copy, &error);
    g_assert_cmpuint(theirs->len, ==, 2);
    g_assert_true(storage_rollback(p.set, copy, "b", &error));
    assert_reads(&p, copy, "b");
    close(fd);
    place_end(&p);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    /* Mounts of ours shall be nobody else's, and go with us. */
    if (geteuid() != 0 || unshare(CLONE_NEWNS) != 0
        || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    g_test_add_func("/storage/btrfs/life", test_life);
    g_test_add_func("/storage/btrfs/send", test_send);
    g_test_add_func("/storage/btrfs/stage", test_stage);
    g_test_add_func("/storage/btrfs/stage-stuck", test_stage_stuck);
    g_test_add_func("/storage/btrfs/free-leftovers", test_free_leftovers);
    g_test_add_func("/storage/btrfs/stage-back", test_stage_back);
    g_test_add_func("/storage/btrfs/transfer", test_transfer);
    g_test_add_func("/storage/btrfs/transfer-list", test_transfer_list);
    return g_test_run();
}
