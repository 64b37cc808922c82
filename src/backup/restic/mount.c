#include "backup/restic/mount.h"
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "backup/queue.h"
#include "guest/qemu/process_setup.h"
#include "storage/restic/command.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/progress.h"
#include "task/task.h"

#define MOUNT_POINT Q_RUN_DIR "/restic-mount"

enum { STALL_MS = 120000, COMPLAINT_BYTES = 4096 };

struct ResticMount {
    GPid pid; /* not reaped before the end, so that its path in /proc cannot become another's */
    int errors;
    int guard; /* -1, or the standard input of a process that kills restic when it is closed */
    bool is_released;
    QProgress progress;
};

/* These three run between fork and exec. */
static void
enter_namespace(void)
{
    static const char failure[] = "cannot create a mount namespace\n";

    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) {
        q_write_all(STDERR_FILENO, failure, sizeof failure - 1);
        _exit(1);
    }
}

static void
isolate_for_vm(gpointer setup)
{
    guest_process_setup_apply(setup);
    enter_namespace();
}

static void
isolate(gpointer parent)
{
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != GPOINTER_TO_INT(parent) && getppid() != 0) {
        _exit(1);
    }
    enter_namespace();
}

/* Unlike PR_SET_PDEATHSIG, this can be called off. */
static bool
start_guard(ResticMount *mount, GuestProcessSetup *setup, GError **error)
{
    g_autofree char *pid = g_strdup_printf("%d", (int)mount->pid);
    const char *const argv[] = { "/bin/sh", "-c", "read -r _ || kill -KILL \"$0\"", pid, NULL };
    g_autoptr(GError) cause = NULL;
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return q_set_error_errno(error, errno, "cannot run restic");
    }
    mount->guard = ends[0];
    bool done = g_spawn_async_with_pipes_and_fds(
        "/", argv, NULL, G_SPAWN_STDOUT_TO_DEV_NULL | G_SPAWN_STDERR_TO_DEV_NULL,
        guest_process_setup_apply, setup, ends[1], -1, -1, NULL, NULL, 0, NULL, NULL, NULL, NULL,
        &cause);
    close(ends[1]);
    return done || q_wrap_error(error, cause, Q_ERROR_IO, "cannot run sh: %s", cause->message);
}

static void
dismiss_guard(ResticMount *mount)
{
    if (mount->guard >= 0) {
        send(mount->guard, "\n", 1, MSG_NOSIGNAL);
        close(mount->guard);
        mount->guard = -1;
    }
}

static bool
spawn(ResticMount *mount, const ResticStore *store, const char *repository,
      GuestProcessSetup *for_vm, GError **error)
{
    const char *const words[] = { "mount", "--no-lock", (MOUNT_POINT),
                                  for_vm != NULL ? "--allow-other" : NULL, NULL };
    g_auto(GStrv) argv = restic_command_argv(store, words);
    g_auto(GStrv) own = restic_command_env(store, repository);
    g_auto(GStrv) env = g_get_environ();
    g_autoptr(GError) cause = NULL;

    for (char **variable = own; *variable != NULL; variable++) {
        g_auto(GStrv) pair = g_strsplit(*variable, "=", 2);

        env = g_environ_setenv(env, pair[0], pair[1], TRUE);
    }
    return g_spawn_async_with_pipes_and_fds(
               "/", (const char *const *)argv, (const char *const *)env,
               G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_STDOUT_TO_DEV_NULL,
               for_vm != NULL ? isolate_for_vm : isolate,
               for_vm != NULL ? (gpointer)for_vm : GINT_TO_POINTER(getpid()), -1, -1, mount->errors,
               NULL, NULL, 0, &mount->pid, NULL, NULL, NULL, &cause)
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot run restic: %s", cause->message);
}

ResticMount *
restic_mount_start(const ResticStore *store, const char *repository, bool for_vm, GError **error)
{
    GuestProcessSetup setup;

    if (!restic_command_check_installed(error) || !q_file_make_dir(MOUNT_POINT, 0700, error)) {
        return NULL;
    }
    /* Outside a task, an API request is waiting. */
    int stall_ms = task_own_upid() != NULL ? STALL_MS : RESTIC_RESPONSE_MS;
    ResticMount mount = { .errors = memfd_create("restic-errors", MFD_CLOEXEC),
                          .guard = -1,
                          .progress = q_progress_start(stall_ms) };
    if (mount.errors < 0) {
        q_set_error_errno(error, errno, "cannot run restic");
        return NULL;
    }
    guest_process_setup_init(&setup);
    if (!spawn(&mount, store, repository, for_vm ? &setup : NULL, error)) {
        close(mount.errors);
        return NULL;
    }
    ResticMount *started = g_memdup2(&mount, sizeof mount);
    if (for_vm && !start_guard(started, &setup, error)) {
        g_clear_pointer(&started, restic_mount_stop);
    }
    return started;
}

void
restic_mount_release(ResticMount *mount)
{
    mount->is_released = true;
    dismiss_guard(mount);
}

pid_t
restic_mount_pid(const ResticMount *mount)
{
    return mount->pid;
}

static gpointer
reap(gpointer pid)
{
    waitpid(GPOINTER_TO_INT(pid), NULL, 0);
    return NULL;
}

void
restic_mount_stop(ResticMount *mount)
{
    if (mount != NULL) {
        if (!mount->is_released) {
            kill(mount->pid, SIGKILL);
        }
        dismiss_guard(mount);
        g_thread_unref(backup_thread_new("restic-reap", reap, GINT_TO_POINTER(mount->pid)));
        close(mount->errors);
        g_free(mount);
    }
}

char *
restic_mount_path(const ResticMount *mount)
{
    return g_strdup_printf("/proc/%d/root" MOUNT_POINT "/ids", (int)mount->pid);
}

char *
restic_mount_complaint(const ResticMount *mount)
{
    char text[COMPLAINT_BYTES + 1] = "";

    return restic_command_reason(pread(mount->errors, text, COMPLAINT_BYTES, 0) > 0 ? text : "");
}

bool
restic_mount_check(ResticMount *mount, uint64_t count, GError **error)
{
    siginfo_t info = { 0 };
    bool has_exited = waitid(P_PID, (id_t)mount->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0
                      || info.si_pid != 0;

    if (!has_exited
        && !q_progress_is_stalled(&mount->progress, count + q_progress_of_process(mount->pid))) {
        return true;
    }
    g_autofree char *complaint = restic_mount_complaint(mount);
    const char *colon = *complaint != '\0' ? ": " : "";
    return has_exited
               ? q_set_error(error, Q_ERROR_IO, "restic mount has exited%s%s", colon, complaint)
               : q_set_error(error, Q_ERROR_TIMEOUT,
                             "no progress for %d s, check the backup storage%s%s",
                             mount->progress.limit_ms / 1000, colon, complaint);
}
