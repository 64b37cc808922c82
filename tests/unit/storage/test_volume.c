#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "storage/backup.h"
#include "storage/plugins/plugin.h"
#include "storage/volume/allocate.h"
#include "storage/volume/reserve.h"
#include "storage/volume/volume.h"

/* What volume.h promises, on a real folder: the lock is a file, so no cluster is needed. */

typedef struct {
    char *path;
    StorageSet *set;
} Place;

static Place
place(void)
{
    Place p = { g_dir_make_tmp("volume-XXXXXX", NULL) };
    g_autofree char *text = g_strdup_printf("dir: test\n\tpath %s\n\tcontent images,iso\n", p.path);

    p.set = storage_set_parse(text, "node1");
    return p;
}

static void
place_end(Place *p)
{
    g_autofree char *line = g_strdup_printf("chattr -R -i '%s'; rm -rf '%s'", p->path, p->path);
    const char *const argv[] = { "sh", "-c", line, NULL };

    g_assert_true(g_spawn_sync(NULL, (char **)argv, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL,
                               NULL, NULL, NULL));
    storage_set_free(p->set);
    g_free(p->path);
}

static char *
make(const Place *p, uint32_t vmid, const char *format, uint64_t bytes)
{
    g_autoptr(GError) error = NULL;
    char *volid = storage_alloc(p->set, NULL, "test", vmid, NULL, format, bytes, &error);

    g_assert_no_error(error);
    return volid;
}

/* One sector of letters, through qemu-io, at the start of the image. */
static void
put(const Place *p, const char *volid, const char *letter)
{
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(p->set, volid, &format, NULL, NULL, NULL);
    g_autofree char *line = g_strdup_printf("write -P 0x%02x 0 4096", letter[0]);
    const char *const argv[] = { "qemu-io", "-f", format, "-c", line, path, NULL };
    int status = -1;

    g_assert_true(g_spawn_sync(NULL, (char **)argv, NULL,
                               G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL, NULL, NULL, NULL,
                               NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);
}

static bool
has(const Place *p, const char *volid, const char *letter)
{
    g_autofree char *format = NULL, *out = NULL;
    g_autofree char *path = storage_path(p->set, volid, &format, NULL, NULL, NULL);
    g_autofree char *line = g_strdup_printf("read -P 0x%02x 0 4096", letter[0]);
    const char *const argv[] = { "qemu-io", "-r", "-f", format, "-c", line, path, NULL };

    g_assert_true(g_spawn_sync(NULL, (char **)argv, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, &out,
                               NULL, NULL, NULL));
    return strstr(out, "verification failed") == NULL && strstr(out, "read 4096/4096") != NULL;
}

static void
test_snapshots(void)
{
    Place p = place();
    g_autoptr(GError) error = NULL;
    g_autofree char *disk = make(&p, 100, "qcow2", 1 << 20);
    g_autofree char *copy = make(&p, 101, "raw", 1 << 20);

    put(&p, disk, "a");
    g_assert_true(storage_snapshot(p.set, disk, "one", &error));
    put(&p, disk, "b");
    g_assert_false(storage_snapshot(p.set, disk, "one", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_EXISTS);
    g_clear_error(&error);
    g_autoptr(GPtrArray) snapshots = storage_snapshots(p.set, disk, &error);
    g_assert_cmpuint(snapshots->len, ==, 1);
    g_assert_cmpstr(((StorageSnapshot *)snapshots->pdata[0])->name, ==, "one");
    /* The copy of a snapshot is what the disk was then, in another format. */
    g_assert_true(storage_copy(p.set, disk, "one", copy, 0, NULL, NULL, &error));
    g_assert_no_error(error);
    g_assert_true(has(&p, copy, "a"));
    g_assert_true(has(&p, disk, "b"));
    g_assert_true(storage_rollback(p.set, disk, "one", &error));
    g_assert_true(has(&p, disk, "a"));
    g_assert_true(storage_snapshot_remove(p.set, disk, "one", &error));
    g_assert_true(storage_snapshot_remove(p.set, disk, "one", &error)); /* nothing to do is fine */
    g_assert_false(storage_rollback(p.set, disk, "one", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    g_clear_error(&error);
    g_assert_false(storage_snapshot(p.set, copy, "one", &error)); /* raw has no snapshots */
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
    g_assert_false(storage_can(p.set, copy, STORAGE_CAN_SNAPSHOT, NULL));
    place_end(&p);
}

static void
test_templates(void)
{
    Place p = place();
    g_autoptr(GError) error = NULL;
    g_autofree char *disk = make(&p, 100, "raw", 1 << 20);

    put(&p, disk, "t");
    g_assert_null(storage_clone(p.set, NULL, disk, NULL, 101, &error)); /* no template yet */
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
    g_clear_error(&error);
    g_autofree char *base = storage_make_template(p.set, NULL, disk, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(base, ==, "test:100/base-100-disk-0.raw");
    g_autofree char *clone = storage_clone(p.set, NULL, base, NULL, 101, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(clone, ==, "test:100/base-100-disk-0.raw/101/vm-101-disk-0.qcow2");
    g_assert_true(has(&p, clone, "t"));
    put(&p, clone, "c");
    g_assert_true(has(&p, base, "t"));
    /* Given to another guest, it still stands on its base. */
    g_autofree char *given = storage_rename(p.set, NULL, clone, 102, NULL, &error);
    g_assert_cmpstr(given, ==, "test:100/base-100-disk-0.raw/102/vm-102-disk-0.qcow2");
    g_assert_true(has(&p, given, "c"));
    g_assert_false(storage_free(p.set, NULL, base, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_clear_error(&error);
    g_assert_true(storage_free(p.set, NULL, given, &error));
    g_assert_true(storage_free(p.set, NULL, base, &error));
    g_assert_no_error(error);
    place_end(&p);
}

static void
test_resize(void)
{
    static const char *const formats[] = { "raw", "qcow2" };
    Place p = place();

    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *disk = make(&p, 100, formats[i], 1 << 20);

        g_assert_true(storage_resize(p.set, NULL, disk, 3 << 20, &error));
        g_assert_no_error(error);
        g_autoptr(StorageVolume) stat = storage_volume_stat(p.set, disk, &error);
        g_assert_cmpuint(stat->size_bytes, ==, 3 << 20);
        g_assert_false(storage_resize(p.set, NULL, disk, 2 << 20, &error)); /* never smaller */
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
    place_end(&p);
}

static void
test_no_room(void)
{
    Place p = place();
    g_autoptr(GError) error = NULL;

    g_assert_null(storage_alloc(p.set, NULL, "test", 100, NULL, "raw", (uint64_t)1 << 55, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
    place_end(&p);
}

static bool
refuse(uint64_t done, uint64_t all, gpointer data)
{
    (*(int *)data)++;
    return false;
}

static void
test_copy_cancelled(void)
{
    Place p = place();
    g_autoptr(GError) error = NULL;
    g_autofree char *from = make(&p, 100, "raw", 16 << 20);
    g_autofree char *to = make(&p, 101, "raw", 16 << 20);
    g_autofree char *path = storage_path(p.set, from, NULL, NULL, NULL, NULL);
    g_autofree char *data = g_malloc(16 << 20);
    int called = 0;

    memset(data, 'x', 16 << 20);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    g_assert_cmpint(write(fd, data, 16 << 20), ==, 16 << 20);
    close(fd);
    /* At 1 MiB/s it would take 16 s. */
    g_assert_false(storage_copy(p.set, from, NULL, to, 1024, refuse, &called, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_cmpint(called, ==, 1);
    place_end(&p);
}

/* `max-protected-backups` counts those of one guest. */
static void
test_protected_backups(void)
{
    static const char *const names[] = { "100-a", "100-b", "101-a" };
    g_autofree char *path = g_dir_make_tmp("volume-XXXXXX", NULL);
    g_autofree char *text = g_strdup_printf(
        "dir: test\n\tpath %s\n\tcontent backup\n\tmax-protected-backups 1\n", path);
    Place p = { g_strdup(path), storage_set_parse(text, "node1") };
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) volids = g_ptr_array_new_with_free_func(g_free);

    g_assert_true(storage_activate(storage_get(p.set, "test", NULL), NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *file = g_strdup_printf("%s/dump/vzdump-qemu-%s.vma", path, names[i]);
        g_assert_true(g_file_set_contents(file, "x", 1, NULL));
        g_ptr_array_add(volids, g_strdup_printf("test:backup/vzdump-qemu-%s.vma", names[i]));
    }
    g_assert_true(storage_backup_protect(p.set, volids->pdata[0], true, &error));
    g_assert_true(storage_backup_protect(p.set, volids->pdata[0], true, &error)); /* again */
    g_assert_true(storage_backup_protect(p.set, volids->pdata[2], true, &error));
    g_assert_no_error(error);
    g_assert_false(storage_backup_protect(p.set, volids->pdata[1], true, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
    g_assert_true(storage_backup_protect(p.set, volids->pdata[0], false, NULL));
    g_assert_true(storage_backup_protect(p.set, volids->pdata[1], true, NULL));
    place_end(&p);
}

static bool
put_marker(const char *volid, gpointer data, GError **error)
{
    const Place *p = data;
    g_autofree char *path = storage_path(p->set, volid, NULL, NULL, NULL, NULL);
    g_autofree char *marker = g_build_filename(p->path, "noted", NULL);

    g_assert_false(g_file_test(path, G_FILE_TEST_EXISTS));
    return g_file_set_contents(marker, volid, -1, error);
}

/* The caller learns the name before the volume exists. */
static void
test_alloc_noted(void)
{
    Place p = place();
    g_autoptr(GError) error = NULL;
    g_autofree char *marker = g_build_filename(p.path, "noted", NULL), *noted = NULL;
    g_autofree char *volid =
        storage_alloc_recorded(p.set, NULL, "test", 100, NULL, "qcow2", 1 << 20, STORAGE_FILL_ZEROS,
                               put_marker, &p, &error);

    g_assert_no_error(error);
    g_assert_true(g_file_get_contents(marker, &noted, NULL, NULL));
    g_assert_cmpstr(noted, ==, volid);
    place_end(&p);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/volume/snapshots", test_snapshots);
    g_test_add_func("/storage/volume/templates", test_templates);
    g_test_add_func("/storage/volume/resize", test_resize);
    g_test_add_func("/storage/volume/protected-backups", test_protected_backups);
    g_test_add_func("/storage/volume/no-room", test_no_room);
    g_test_add_func("/storage/volume/copy-cancelled", test_copy_cancelled);
    g_test_add_func("/storage/volume/alloc-noted", test_alloc_noted);
    return g_test_run();
}
