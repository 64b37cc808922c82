#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "lab/cgroup.h"
#include "lab/cgroup_list.h"

static void
move_to_new_cgroup(pid_t pid, const char *root, const char *name)
{
    g_autofree char *path = g_build_filename(root, name, NULL);

    g_assert_cmpint(g_mkdir_with_parents(path, 0755), ==, 0);
    g_assert_true(lab_cgroup_join(path, pid, NULL));
}

static void
assert_lists_only(LabCgroupList *list, pid_t pid)
{
    g_autoptr(GArray) pids = lab_cgroup_list_read(list);

    g_assert_cmpuint(pids->len, ==, 1);
    g_assert_cmpint(g_array_index(pids, int, 0), ==, pid);
}

static void
test_follows_the_tree(void)
{
    g_autofree char *mount = lab_cgroup_mount();
    g_autofree char *root = g_build_filename(mount, "quorate-test.XXXXXX", NULL);
    g_autoptr(LabCgroupList) list = lab_cgroup_list_new(g_mkdtemp(root));
    g_autoptr(GArray) none = lab_cgroup_list_read(list);
    g_autofree char *first = g_build_filename(root, "a", NULL);
    pid_t pid = fork();

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        pause();
        _exit(0);
    }
    g_assert_cmpint(pid, >, 0);
    g_assert_cmpuint(none->len, ==, 0);
    move_to_new_cgroup(pid, root, "a/b/c");
    assert_lists_only(list, pid);
    assert_lists_only(list, pid);
    move_to_new_cgroup(pid, root, "a/b/c/d");
    assert_lists_only(list, pid);

    /* The same name for a new cgroup, as after a host's reboot. */
    move_to_new_cgroup(pid, root, "other");
    assert_lists_only(list, pid);
    lab_cgroup_remove(first);
    move_to_new_cgroup(pid, root, "a/b/c");
    assert_lists_only(list, pid);

    /* More cgroups than the list keeps open. */
    for (int i = 0; i < 300; i++) {
        g_autofree char *name = g_strdup_printf("many/%d", i);
        move_to_new_cgroup(pid, root, name);
    }
    assert_lists_only(list, pid);

    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    lab_cgroup_remove(root);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/lab/cgroup-list/follows-the-tree", test_follows_the_tree);
    return g_test_run();
}
