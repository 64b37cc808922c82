#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "storage/files/openers.h"
#include "storage/volume/allocate.h"
#include "storage/volume/volume.h"

/* D4 on a real directory, with real processes. tests/lab/volume-claims.sh has the claims. */

typedef struct {
    char *directory, *volid, *path;
    StorageSet *set;
    pid_t opener;
    int release; /* the opener exits when this is closed */
} Fixture;

static void
set_up(Fixture *f, gconstpointer unused)
{
    f->directory = g_dir_make_tmp("deletion-gate-XXXXXX", nullptr);
    g_autofree char *text =
        g_strdup_printf("dir: test\n\tpath %s\n\tcontent images\n", f->directory);

    f->set = storage_set_parse(text, "node1");
    f->volid = storage_alloc(f->set, nullptr, "test", 100, nullptr, "qcow2", 1 << 20, nullptr);
    g_assert_nonnull(f->volid);
    f->path = storage_path(f->set, f->volid, nullptr, nullptr, nullptr, nullptr);
}

static void
tear_down(Fixture *f, gconstpointer unused)
{
    const char *const argv[] = { "rm", "-rf", f->directory, nullptr };

    g_assert_true(g_spawn_sync(nullptr, (char **)argv, nullptr, G_SPAWN_SEARCH_PATH, nullptr,
                               nullptr, nullptr, nullptr, nullptr, nullptr));
    storage_set_free(f->set);
    g_free(f->directory);
    g_free(f->volid);
    g_free(f->path);
}

static void
begin_opener(Fixture *f, const char *path, int flags)
{
    int fd = open(path, flags), ends[2];

    g_assert_cmpint(fd, >=, 0);
    g_assert_no_errno(pipe2(ends, O_CLOEXEC));
    f->opener = fork();
    if (f->opener == 0) {
        char byte;

        close(ends[1]);
        _exit(read(ends[0], &byte, 1) != 0);
    }
    close(fd);
    close(ends[0]);
    f->release = ends[1];
}

static void
end_opener(const Fixture *f)
{
    close(f->release);
    g_assert_cmpint(waitpid(f->opener, nullptr, 0), ==, f->opener);
}

static void
assert_busy(bool done, GError **error)
{
    g_assert_false(done);
    g_assert_error(*error, Q_ERROR, Q_ERROR_BUSY);
    g_clear_error(error);
}

static void
test_free(Fixture *f, gconstpointer unused)
{
    g_autoptr(GError) error = nullptr;

    begin_opener(f, f->path, O_RDONLY);
    assert_busy(storage_free(f->set, nullptr, f->volid, &error), &error);
    g_assert_true(g_file_test(f->path, G_FILE_TEST_EXISTS));
    end_opener(f);
    g_assert_true(storage_free(f->set, nullptr, f->volid, &error));
    g_assert_false(g_file_test(f->path, G_FILE_TEST_EXISTS));
}

/* The writer takes no lock, so qemu-img would not refuse. */
static void
test_rollback_and_rename(Fixture *f, gconstpointer unused)
{
    g_autoptr(GError) error = nullptr;

    g_assert_true(storage_snapshot(f->set, f->volid, "one", &error));
    begin_opener(f, f->path, O_RDWR);
    assert_busy(storage_rollback(f->set, f->volid, "one", &error), &error);
    g_assert_null(storage_rename(f->set, nullptr, f->volid, 101, nullptr, &error));
    assert_busy(false, &error);
    end_opener(f);
    g_assert_true(storage_rollback(f->set, f->volid, "one", &error));

    begin_opener(f, f->path, O_RDONLY);
    g_autofree char *renamed = storage_rename(f->set, nullptr, f->volid, 101, nullptr, &error);
    g_assert_no_error(error);
    end_opener(f);
}

static bool
has_opener(const Fixture *f, Openers openers)
{
    g_autofree char *opener = image_find_opener(f->path, openers);

    return opener != nullptr;
}

static void
test_openers(Fixture *f, gconstpointer unused)
{
    g_autofree char *other_name = g_build_filename(f->directory, "link", nullptr);

    begin_opener(f, f->path, O_PATH);
    g_assert_false(has_opener(f, OPENERS_ALL));
    end_opener(f);

    g_assert_no_errno(link(f->path, other_name));
    begin_opener(f, other_name, O_WRONLY);
    g_assert_true(has_opener(f, OPENERS_WRITERS));
    end_opener(f);

    /* Only its lock shows a QEMU on another host. */
    int fd = open(f->path, O_RDONLY | O_CLOEXEC);
    struct flock lock = { .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = 100, .l_len = 1 };
    g_assert_false(has_opener(f, OPENERS_ALL));
    g_assert_no_errno(fcntl(fd, F_OFD_SETLK, &lock));
    g_assert_true(has_opener(f, OPENERS_ALL));
    g_assert_false(has_opener(f, OPENERS_WRITERS));
    lock.l_start = 101;
    g_assert_no_errno(fcntl(fd, F_OFD_SETLK, &lock));
    g_assert_true(has_opener(f, OPENERS_WRITERS));
    close(fd);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add("/deletion-gate/openers", Fixture, nullptr, set_up, test_openers, tear_down);
    g_test_add("/deletion-gate/free", Fixture, nullptr, set_up, test_free, tear_down);
    g_test_add("/deletion-gate/rollback-and-rename", Fixture, nullptr, set_up,
               test_rollback_and_rename, tear_down);
    return g_test_run();
}
