#include <unistd.h>
#include "backup/config_job.h"

#define NAS "nas:/keys /srv/keys nfs4 rw 0 0\n"

static void
test_mounts(void)
{
    static const struct {
        const char *mounts, *fstab;
        bool allowed;
    } cases[] = {
        { "/dev/sdb /srv ext4 rw 0 0\n", "", true },
        { NAS, "nas:/keys/ /srv/keys/ nfs defaults 0 0\n", true },
        { "other:/x /srv/key nfs rw 0 0\n", "", true },
        { NAS, "", false },
        { "", NAS, false },
        { NAS "//other/x /srv cifs rw 0 0\n", NAS, false },
    };
    g_autofree char *directory = g_dir_make_tmp(NULL, NULL);
    g_autofree char *mounts = g_build_filename(directory, "mounts", NULL);
    g_autofree char *fstab = g_build_filename(directory, "fstab", NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_assert_true(g_file_set_contents(mounts, cases[i].mounts, -1, NULL));
        g_assert_true(g_file_set_contents(fstab, cases[i].fstab, -1, NULL));
        g_assert_cmpint(config_job_check_mount("/srv/keys/pve", mounts, fstab, NULL), ==,
                        cases[i].allowed);
    }
    unlink(mounts);
    unlink(fstab);
    rmdir(directory);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/backup/config-job/mounts", test_mounts);
    return g_test_run();
}
