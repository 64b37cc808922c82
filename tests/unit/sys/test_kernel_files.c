#include "sys/kernel_files.h"
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

static void
test_files(void)
{
    g_autofree char *path = nullptr;
    int fd = g_file_open_tmp(nullptr, &path, nullptr);

    g_assert_true(q_sysfs_write(path, "running\n", nullptr));
    g_autofree char *text = q_sysfs_read("/", path), *missing = q_sysfs_read(path, "none");
    g_assert_cmpstr(text, ==, "running");
    g_assert_cmpstr(missing, ==, "");

    g_assert_cmpint(q_file_lock_holder(path), ==, 0);
    g_assert_cmpint(fcntl(fd, F_SETLK, &(struct flock){ .l_type = F_WRLCK }), ==, 0);
    pid_t child = fork(); /* a process does not see its own lock */
    if (child == 0) {
        _exit(q_file_lock_holder(path) != getppid());
    }
    int status = -1;
    waitpid(child, &status, 0);
    g_assert_cmpint(status, ==, 0);

    close(fd);
    unlink(path);
    g_assert_false(q_sysfs_write(path, "1", nullptr));
}

static void
test_fdinfo(void)
{
    g_assert_cmpint(q_fdinfo_number("pos:\t0\nflags:\t0102\n", "\nflags:", 8), ==, 66);
    g_assert_cmpint(q_fdinfo_number("pos:\t0\n", "\nflags:", 8), ==, 0);
    g_assert_cmpint(q_fdinfo_number(nullptr, "\nflags:", 8), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/kernel-files/files", test_files);
    g_test_add_func("/kernel-files/fdinfo", test_fdinfo);
    return g_test_run();
}
