#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <netinet/in.h>
#include <unistd.h>
#include "guest/qemu/gate.h"
#include "guest/qemu/gate_notes.h"
#include "ha/suspend/local_end.h"

/* Real cgroups, real processes; skipped where there is no cgroup2. The generation is one that no
 * cluster reaches. */
enum { EPOCH = 999000111, VMID = 999000222 };

static void
on_news(gpointer data)
{
}

static HaOutcome
run_until_decided(HaLocalEnd *end, HaGeneration generation)
{
    HaOutcome outcome = HA_PENDING;

    for (int i = 0; i < 500 && outcome == HA_PENDING; i++) {
        outcome = ha_local_end_run(end, generation);
        while (g_main_context_iteration(NULL, FALSE)) {
        }
        g_usleep(10000);
    }
    return outcome;
}

/* A process in the gate that ignores what can be ignored, with a child; @file is kept open. */
static pid_t
start_guest(CfsGeneration generation, const char *file, int flags)
{
    int ready[2];
    char byte = 0;

    g_assert_no_errno(pipe2(ready, O_CLOEXEC));
    pid_t pid = fork();
    if (pid == 0) {
        signal(SIGTERM, SIG_IGN);
        if (!gate_enter(generation, VMID, NULL)
            || (file != NULL && open(file, flags | O_CREAT, 0600) < 0)) {
            _exit(1);
        }
        fork();
        if (write(ready[1], &byte, 1) != 1) {
            _exit(1);
        }
        close(ready[0]);
        close(ready[1]);
        for (;;) {
            pause();
        }
    }
    /* One byte from each of the two processes; then both have closed the pipe. */
    close(ready[1]);
    g_assert_cmpint(read(ready[0], &byte, 1), ==, 1);
    g_assert_cmpint(read(ready[0], &byte, 1), ==, 1);
    g_assert_cmpint(read(ready[0], &byte, 1), ==, 0);
    close(ready[0]);
    return pid;
}

static bool
no_cgroups(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *root = gate_root(&error);

    if (root == NULL) {
        g_test_skip(error->message);
    }
    return root == NULL;
}

static void
test_ends_and_proves(void)
{
    HaGeneration generation = { EPOCH, 1 };
    CfsGeneration gate = { EPOCH, 1 };

    if (no_cgroups()) {
        return;
    }
    HaLocalEnd *end = ha_local_end_new(on_news, NULL);
    g_assert_true(gate_open(gate, NULL));
    pid_t pid = start_guest(gate, NULL, 0);
    g_assert_false(gate_empty(VMID));
    g_assert_cmpint(run_until_decided(end, generation), ==, HA_DONE);
    g_assert_true(gate_empty(VMID));
    g_assert_cmpint(waitpid(pid, NULL, 0), ==, pid);
    g_assert_cmpint(ha_local_end_run(end, generation), ==, HA_DONE); /* stays so */
    HaGeneration proven;
    g_assert_true(ha_local_end_proven(end, &proven));
    g_assert_cmpint(ha_generation_compare(proven, generation), ==, 0);
    /* Who comes late finds the gate closed. */
    g_autoptr(GError) error = NULL;
    g_assert_false(gate_enter(gate, VMID, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    ha_local_end_free(end);
}

static char *
storage_cfg(const char *shared)
{
    return g_strdup_printf("dir: s\n\tpath %s\n\tshared 1\n", shared);
}

static void
test_cached_writes_are_flushed(void)
{
    HaGeneration generation = { EPOCH, 2 };
    CfsGeneration gate = { EPOCH, 2 };

    if (no_cgroups()) {
        return;
    }
    g_autofree char *shared = g_dir_make_tmp("shared-XXXXXX", NULL);
    g_autofree char *file = g_build_filename(shared, "disk.raw", NULL);
    g_autofree char *storages = storage_cfg(shared);
    HaLocalEnd *end = ha_local_end_new(on_news, NULL);
    ha_local_end_set_plan(end, freezer_plan_new(storages, &(BlockSources){ 0 }));
    g_assert_true(gate_open(gate, NULL));
    pid_t pid = start_guest(gate, file, O_RDWR);
    g_assert_cmpint(run_until_decided(end, generation), ==, HA_DONE);
    g_assert_true(gate_empty(VMID));
    waitpid(pid, NULL, 0);
    ha_local_end_free(end);
    unlink(file);
    rmdir(shared);
}

/* fsync() fails on a FIFO. */
static void
test_failed_flush_is_no_proof(void)
{
    HaGeneration generation = { EPOCH, 4 };
    CfsGeneration gate = { EPOCH, 4 };

    if (no_cgroups()) {
        return;
    }
    g_autofree char *shared = g_dir_make_tmp("shared-XXXXXX", NULL);
    g_autofree char *file = g_build_filename(shared, "disk.raw", NULL);
    g_autofree char *storages = storage_cfg(shared);
    HaLocalEnd *end = ha_local_end_new(on_news, NULL);
    ha_local_end_set_plan(end, freezer_plan_new(storages, &(BlockSources){ 0 }));
    g_assert_cmpint(mkfifo(file, 0600), ==, 0);
    g_assert_true(gate_open(gate, NULL));
    pid_t pid = start_guest(gate, file, O_RDWR);
    g_assert_cmpint(run_until_decided(end, generation), ==, HA_REFUSED);
    g_assert_nonnull(strstr(ha_local_end_why(end), "cannot be flushed"));
    g_assert_true(gate_empty(VMID)); /* killed all the same */
    waitpid(pid, NULL, 0);
    ha_local_end_free(end);

    /* A manager that comes after does not take the empty gate for a proof. */
    end = ha_local_end_new(on_news, NULL);
    if (access("/run/quorate", W_OK) == 0) {
        g_assert_cmpint(run_until_decided(end, generation), ==, HA_REFUSED);
        unlink("/run/quorate/ending-999000111.4");
    }
    ha_local_end_free(end);
    unlink(file);
    rmdir(shared);
}

static void
test_direct_writes_are_fine(void)
{
    CfsGeneration gate = { EPOCH, 3 };
    g_autofree char *shared = g_dir_make_tmp("shared-XXXXXX", NULL);
    g_autofree char *file = g_build_filename(shared, "disk.raw", NULL);
    g_autofree char *other = g_strconcat(shared, "-other", NULL);
    const struct {
        const char *path;
        int flags;
        bool cached;
    } cases[] = {
        { shared, O_RDWR | O_DIRECT, false },
        { shared, O_RDONLY, false },
        { shared, O_WRONLY, true },
        { other, O_WRONLY, false },
    };

    if (no_cgroups()) {
        return;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *storages = storage_cfg(cases[i].path);
        g_autoptr(StorageMap) map = storage_map_new(storages);
        g_assert_true(gate_open(gate, NULL));
        pid_t pid = start_guest(gate, file, cases[i].flags);
        g_autoptr(GArray) pids = gate_pids(VMID);
        g_autoptr(WritePaths) paths = write_paths_find(map, pids, false);
        g_test_message("case %zu: %s", i, paths->cached_path);
        g_assert_cmpint(paths->cached->len > 0, ==, cases[i].cached);
        g_assert_true(gate_close(gate, 5000, NULL));
        waitpid(pid, NULL, 0);
        gate_sweep(gate);
    }
    unlink(file);
    rmdir(shared);
}

/* /proc shows its path as "/", like that of a dead FUSE export. */
static void
test_detached_file_counts(void)
{
    g_autofree char *file = NULL;
    g_autoptr(StorageMap) map = storage_map_new("");
    g_autoptr(GArray) pids = g_array_new(FALSE, FALSE, sizeof(pid_t));
    pid_t pid = getpid();

    close(g_file_open_tmp("detached-XXXXXX", &file, NULL));
    if (mount(file, file, NULL, MS_BIND, NULL) < 0) {
        g_test_skip("cannot mount");
        unlink(file);
        return;
    }
    int fd = open(file, O_RDWR | O_CLOEXEC);
    g_assert_no_errno(umount2(file, MNT_DETACH));
    g_array_append_val(pids, pid);
    g_autoptr(WritePaths) paths = write_paths_find(map, pids, false);
    g_assert_cmpstr(paths->unblockable, ==, "writes to '/' cannot be blocked");
    close(fd);
    unlink(file);
}

static void *
wait_for_ever(void *data)
{
    for (;;) {
        pause();
    }
    return NULL;
}

/* @exits: only a second thread stays, like one that waits for a storage after SIGKILL */
static pid_t
start_named(CfsGeneration generation, const char *name, bool exits)
{
    pid_t pid = fork();
    pthread_t thread;

    if (pid == 0) {
        prctl(PR_SET_NAME, name);
        if ((strcmp(name, "task") == 0 && !gate_notes_begin_task(VMID, GATE_TASK_OWNS, NULL))
            || (strcmp(name, "snapshot") == 0
                && !gate_notes_begin_task(VMID, GATE_TASK_BESIDE, NULL))
            || !gate_enter(generation, VMID, NULL)
            || pthread_create(&thread, NULL, wait_for_ever, NULL) != 0) {
            _exit(1);
        }
        if (exits) {
            syscall(SYS_exit, 0);
        }
        wait_for_ever(NULL);
    }
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", (int)pid);
    for (int i = 0; i < 5000; i++) {
        g_autofree char *stat = NULL;

        if (!gate_empty(VMID) && g_file_get_contents(path, &stat, NULL, NULL)
            && strstr(stat, exits ? ") Z " : ") S ") != NULL) {
            break;
        }
        g_usleep(2000);
    }
    return pid;
}

/* /proc shows no files of a dead QEMU, which must not be taken for a VM with local disks. */
static void
test_dying_vm_is_not_suspended(void)
{
    static const struct {
        const char *name;
        bool exits;
        const char *obstacle;
        const char *beside; /* a second process */
    } cases[] = {
        { "kvm", false, NULL },
        { "kvm", true, "one of its processes is exiting" },
        { "swtpm", false, "its QEMU process has died" },
        { "kvm", false, NULL, "sleep" }, /* left by a hook script */
        { "kvm", false, NULL, "snapshot" },
        { "kvm", false, "a task is starting it or changing its disks", "task" },
    };
    CfsGeneration gate = { EPOCH, 5 };

    if (no_cgroups()) {
        return;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(FreezerPlan) plan = freezer_plan_new(NULL, &(BlockSources){ 0 });
        g_autoptr(GPtrArray) spared = ha_suspended_list();
        g_autoptr(GPtrArray) found = g_ptr_array_new_with_free_func((GDestroyNotify)ha_frozen_free);
        HaStep step = { .kind = HA_STEP_FREEZE, .generation = { EPOCH, 5 }, .vms = spared };
        Freezer *freezer = freezer_new(NULL, NULL);

        g_assert_true(gate_open(gate, NULL));
        pid_t pid = start_named(gate, cases[i].name, cases[i].exits);
        pid_t second = cases[i].beside != NULL ? start_named(gate, cases[i].beside, false) : 0;
        bool froze = freezer_freeze(freezer, &step, plan, 750, found, NULL);
        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
        g_assert_true(gate_close(gate, 5000, NULL));
        if (second != 0) {
            waitpid(second, NULL, 0);
        }
        gate_sweep(gate);
        freezer_free(freezer);
        g_assert_true(froze);
        g_assert_cmpuint(found->len, ==, 1);
        g_assert_cmpstr(((HaFrozen *)found->pdata[0])->obstacle, ==, cases[i].obstacle);
    }
}

static void
test_group_of_two_storages(void)
{
    g_autoptr(StorageMap) map = storage_map_new("lvm: a\n\tvgname san\n\n"
                                                "lvm: b\n\tvgname san\n\tshared 1\n\n"
                                                "lvm: c\n\tvgname own\n");

    g_assert_cmpstrv(map->local_groups, ((const char *[]){ "own", NULL }));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/local-end/proves", test_ends_and_proves);
    g_test_add_func("/ha/local-end/page-cache", test_cached_writes_are_flushed);
    g_test_add_func("/ha/local-end/failed-flush", test_failed_flush_is_no_proof);
    g_test_add_func("/ha/local-end/direct", test_direct_writes_are_fine);
    g_test_add_func("/ha/local-end/detached-file-counts", test_detached_file_counts);
    g_test_add_func("/ha/local-end/dying", test_dying_vm_is_not_suspended);
    g_test_add_func("/ha/local-end/shared-group", test_group_of_two_storages);
    return g_test_run();
}
