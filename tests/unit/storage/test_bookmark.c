#include <string.h>
#include "storage/label.h"
#include "zfs_fuse.h"

/* The commands for the bookmark of a zvol. zfs-fuse has neither, so a script responds.
 * tests/host/diverged.sh covers OpenZFS. */

#define ZVOL "tank:vm-100-disk-0"
#define POINT "__replicate_100-0_2__"

static const char fake_zfs[] =
    "#!/bin/sh\n"
    "v=tank/vm-100-disk-0\n"
    "case $* in\n"
    "get*written#*) printf '%s\\t%s\\t%s\\n' $v \"$5\" \"$(cat /run/written)\" ;;\n"
    "get*) printf '%s\\ttype\\tany\\n' $v $v@__replicate_100-0_1__ $v#__replicate_100-0_1__ "
    "$v#zrepl ;;\n"
    "*) echo \"$*\" >> /run/calls; [ $1 != bookmark ] || [ ! -e /run/no-feature ] ;;\n"
    "esac\n";

static StorageSet *set;

static void
assert_commands(const char *volid, const char *point, const char *expected)
{
    g_autofree char *calls = NULL;

    g_assert_true(shell(": > /run/calls") && storage_bookmark(set, volid, point, NULL));
    g_assert_true(g_file_get_contents("/run/calls", &calls, NULL, NULL));
    g_assert_cmpstr(calls, ==, expected);
}

static void
test_replace(void)
{
    const char *removal = "destroy tank/vm-100-disk-0#__replicate_100-0_1__\n";
    g_autofree char *both = g_strconcat(
        removal, "bookmark tank/vm-100-disk-0@" POINT " tank/vm-100-disk-0#" POINT "\n", NULL);

    assert_commands(ZVOL, POINT, both);
    assert_commands(ZVOL, NULL, removal);
    assert_commands("tank:vm-100-disk-1", POINT, ""); /* it has no device */
    g_assert_true(shell("touch /run/no-feature"));
    assert_commands(ZVOL, POINT, both);
}

static void
test_check(void)
{
    bool is_written = true;

    g_assert_true(shell("echo 0 > /run/written"));
    g_assert_true(storage_bookmark_check(set, ZVOL, POINT, &is_written) && !is_written);
    g_assert_true(shell("echo 8192 > /run/written"));
    g_assert_true(storage_bookmark_check(set, ZVOL, POINT, &is_written) && is_written);
    g_assert_true(shell("echo - > /run/written"));
    g_assert_false(storage_bookmark_check(set, ZVOL, POINT, &is_written));
}

static int
run_tests(void)
{
    g_autofree char *path = g_strconcat("/run:", g_getenv("PATH"), NULL);

    g_assert_true(g_file_set_contents("/run/zfs", fake_zfs, -1, NULL));
    g_assert_true(shell("chmod +x /run/zfs && mkdir -p /run/dev/zvol/tank && cd /run/dev && "
                        "touch null zvol/tank/vm-100-disk-0 && mount --bind /dev/null null && "
                        "mount --rbind /run/dev /dev"));
    g_setenv("PATH", path, TRUE);
    set = storage_set_parse("zfspool: tank\n\tpool tank\n\tcontent images\n", "node1");
    g_test_add_func("/storage/bookmark/replace", test_replace);
    g_test_add_func("/storage/bookmark/check", test_check);
    return g_test_run();
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    return run_in_namespaces(run_tests);
}
