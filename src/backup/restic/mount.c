#include "backup/restic/mount.h"
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "backup/queue.h"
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
    QProgress progress;
};

/* Between fork and exec. */
static void
isolate(gpointer parent)
{
    static const char failure[] = "cannot create a mount namespace\n";
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != GPOINTER_TO_INT(parent) && getppid() != 0) {
        _exit(1);
    }
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) {
        q_write_all(STDERR_FILENO, failure, sizeof failure - 1);
        _exit(1);
    }
}

static bool
spawn(ResticMount *mount, const ResticStore *store, const char *repository, GError **error)
{
    static const char *const words[] = { "mount", "--no-lock", MOUNT_POINT, NULL };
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
               isolate, GINT_TO_POINTER(getpid()), -1, -1, mount->errors, NULL, NULL, 0,
               &mount->pid, NULL, NULL, NULL, &cause)
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot run restic: %s", cause->message);
}

ResticMount *
restic_mount_start(const ResticStore *store, const char *repository, GError **error)
{
    if (!restic_command_check_installed(error) || !q_file_make_dir(MOUNT_POINT, 0700, error)) {
        return NULL;
    }
    /* Outside a task, an API request is waiting. */
    int stall_ms = task_own_upid() != NULL ? STALL_MS : RESTIC_RESPONSE_MS;
    ResticMount mount = { .errors = memfd_create("restic-errors", MFD_CLOEXEC),
                          .progress = q_progress_start(stall_ms) };
    if (mount.errors < 0) {
        q_set_error_errno(error, errno, "cannot run restic");
        return NULL;
    }
    if (!spawn(&mount, store, repository, error)) {
        close(mount.errors);
        return NULL;
    }
    return g_memdup2(&mount, sizeof mount);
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
        kill(mount->pid, SIGKILL);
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
