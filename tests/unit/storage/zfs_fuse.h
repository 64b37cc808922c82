#pragma once
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/process.h"

/* For tests with a real zfs-fuse, which exits with the test's namespaces. */

/* Creates the pool "tank" at /var/lib/tank. */
#define ZFS_FUSE_SETUP                                                                             \
    "command -v zfs-fuse && test -c /dev/fuse && mkdir -p /run/zfs /run/lock/zfs /var/lib/zfs && " \
    "{ zfs-fuse --no-daemon --no-kstat-mount --max-arc-size 32 > /dev/null 2>&1 & } && "           \
    "timeout 20 sh -c 'until zpool list; do sleep 0.05; done' && "                                 \
    "truncate -s 512M /var/lib/tank.img && zpool create -m /var/lib/tank -O recordsize=16k "       \
    "-O compression=on -O quorate:volumes=file tank /var/lib/tank.img"

static inline bool
shell(const char *line)
{
    return q_run_ok((const char *[]){ "sh", "-c", line, NULL }, NULL, NULL, NULL);
}

/* @run gets its own processes and mounts, and an empty /run and /var/lib. */
static inline int
run_in_namespaces(int (*run)(void))
{
    int status = 0;

    if (geteuid() != 0 || unshare(CLONE_NEWNS | CLONE_NEWPID) != 0) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        g_assert_true(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0
                      && mount("proc", "/proc", "proc", 0, NULL) == 0
                      && mount("tmpfs", "/run", "tmpfs", 0, NULL) == 0
                      && mount("tmpfs", "/var/lib", "tmpfs", 0, NULL) == 0
                      && shell("mkdir /run/lock"));
        return run();
    }
    g_assert_cmpint(waitpid(child, &status, 0), ==, child);
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 1); /* a leak checker could not fork any more */
}
