#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include "sys/space.h"

#define MIB (UINT64_C(1) << 20)

static void
test_amounts(void)
{
    static const struct {
        uint64_t total, free, bytes, rest;
        const char *missing; /* NULL: it fits */
    } cases[] = {
        { 100 * MIB, 6 * MIB, MIB, 900 * MIB, NULL },
        { 100 * MIB, 6 * MIB, 2 * MIB, 0, "at least 1.0 MiB missing (the last 5.0 MiB " },
        { 100 * MIB, 0, MIB, 30 * MIB, "up to 36.0 MiB missing" },
        { 1000000 * MIB, 2049 * MIB, MIB, 0, NULL },
        { 1000000 * MIB, 2048 * MIB, 1, 0, "at least 0.1 KiB missing (the last 2.0 GiB " },
        { 0, 0, MIB, 0, NULL }, /* a file system that reports no size */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_test_message("case %zu", i);
        (void)q_space_check_counted("disk", cases[i].total, cases[i].free, cases[i].bytes,
                                    cases[i].rest, &error);
        if (cases[i].missing == NULL) {
            g_assert_no_error(error);
        } else {
            g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
            g_assert_nonnull(strstr(error->message, cases[i].missing));
        }
    }
}

static void
test_unlimited(void)
{
    g_assert_true(q_space_check("/dev/zvol/tank/vm-100-disk-0", UINT64_C(1) << 60, 0, NULL));
    g_assert_true(q_space_check("nfs://server/export/disk.raw", UINT64_C(1) << 60, 0, NULL));
    g_assert_false(q_space_check("/tmp/not/there/yet", UINT64_C(1) << 60, 0, NULL));
}

static void
test_program(void)
{
    const char *const endless[] = { "sh", "-c",
                                    "while head -c 64k /dev/zero >> /mnt/file; do sleep 0.01; done",
                                    NULL };
    const char *const small[] = { "sh", "-c", "echo > /mnt/file", NULL };
    g_autoptr(GError) error = NULL;

    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0
        || mount("tmpfs", "/mnt", "tmpfs", 0, "size=4m") != 0) {
        g_test_skip("needs a mount namespace");
        return;
    }
    g_assert_true(q_space_run(small, NULL, "/mnt/file", 0, NULL));
    g_assert_false(q_space_run(endless, NULL, "/mnt/file", 8 * MIB, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
    g_assert_nonnull(strstr(error->message, "up to 4."));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/space/amounts", test_amounts);
    g_test_add_func("/space/unlimited", test_unlimited);
    g_test_add_func("/space/program", test_program);
    return g_test_run();
}
