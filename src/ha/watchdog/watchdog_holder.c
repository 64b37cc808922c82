#include "ha/watchdog/watchdog_holder.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "sys/kernel_files.h"

enum { WAIT_MS = 200, PRIORITY = 1 };

/* Runs between fork and exec. Leaves the device as descriptor 0 and the lock as descriptor 1.
 * @ready: closed when the lock is held */
[[noreturn]] static void
hold(int device, int lock_file, int ready)
{
    /* With a name of its own, it survives a `kill $(pidof quorate-watchdogd)`. */
    const char *const argv[] = { "quorate-wd-holder", "infinity", NULL };
    char *const env[] = { NULL };
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid();
    /* A successor waits for this process to exit before it can feed the device. */
    sched_setscheduler(0, SCHED_RR, &(struct sched_param){ .sched_priority = PRIORITY });
    if (dup2(device, 0) < 0 || dup2(lock_file, 1) < 0 || dup2(ready, 2) < 0
        || close_range(3, ~0U, 0) != 0 || fcntl(1, F_SETLK, &lock) != 0) {
        _exit(1);
    }
    close(2);
    execve("/bin/sleep", (char *const *)argv, env);
    for (;;) {
        pause();
    }
}

pid_t
watchdog_holder_start(const char *path, int fd, GError **error)
{
    int lock_file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int ready[2] = { -1, -1 };
    pid_t pid = lock_file >= 0 && pipe2(ready, O_CLOEXEC) == 0 ? fork() : -1;

    if (pid == 0) {
        hold(fd, lock_file, ready[1]);
    }
    if (pid < 0) {
        q_set_error_errno(error, errno, "cannot start the process that holds the watchdog open");
    }
    if (ready[0] >= 0) {
        close(ready[1]);
        poll(&(struct pollfd){ .fd = ready[0], .events = POLLIN }, 1, WAIT_MS);
        close(ready[0]);
    }
    if (lock_file >= 0) {
        close(lock_file);
    }
    return pid;
}

bool
watchdog_holder_runs(const char *path)
{
    return q_file_lock_holder(path) != 0;
}

void
watchdog_holder_stop(const char *path)
{
    pid_t pid = q_file_lock_holder(path);
    int fd = pid != 0 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;

    if (fd < 0) {
        return;
    }
    /* The second lookup rules out that the pid was reused before pidfd_open(). */
    if (q_file_lock_holder(path) == pid
        && syscall(SYS_pidfd_send_signal, fd, SIGKILL, NULL, 0) == 0) {
        poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, WAIT_MS);
    }
    close(fd);
}
