#include "guest/qemu/launch.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "guest/qemu/process_setup.h"
#include "guest/qemu/qmp.h"
#include "storage/files/image.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/realtime.h"
#include "sys/wait.h"

#define POLL_MS 10
#define ANSWER_MS 1000
#define OUTPUT_MAX (1 << 20)

/* Standard input from nowhere, both outputs into a file that outlives the task: what QEMU says
 * later, of a failing disk perhaps, must have somewhere to go.
 * @variable, @restriction: (nullable). @fd: -1: none is handed over */
static pid_t
spawn(const char *const *argv, const char *variable, int fd, Restriction *restriction,
      const char *log_path, GError **error)
{
    g_auto(GStrv) env = guest_process_environment(variable);
    g_autofree char *program = guest_program_path(argv[0]);
    const int helper_fd = GUEST_HELPER_FD;
    GuestProcessSetup setup;
    GPid pid = -1;

    if (program == NULL) {
        q_set_error_errno(error, ENOENT, "cannot run %s%s", argv[0],
                          g_str_has_suffix(argv[0], "-aarch64") ? " (package qemu-system-arm)"
                                                                : "");
        return -1;
    }
    int log = open(log_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (log < 0) {
        q_set_error_errno(error, errno, "cannot create '%s'", log_path);
        return -1;
    }
    g_autoptr(GError) cause = NULL;
    guest_process_setup_init(&setup);
    setup.restriction = restriction;
    if (!g_spawn_async_with_pipes_and_fds("/", argv, (const char *const *)env,
                                          G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_SEARCH_PATH_FROM_ENVP,
                                          guest_process_setup_apply, &setup, -1, log, log, &fd,
                                          &helper_fd, fd >= 0 ? 1 : 0, &pid, NULL, NULL, NULL,
                                          &cause)) {
        q_wrap_error(error, cause, Q_ERROR_IO, "cannot run %s: %s", argv[0], cause->message);
        pid = -1;
    }
    close(log);
    return pid;
}

static char *
read_output(const char *log_path)
{
    char *text = q_file_read(log_path, OUTPUT_MAX, NULL, NULL);

    return text != NULL ? g_strchomp(text) : g_strdup("");
}

static bool
ended(pid_t pid, const char *log_path, GError **error)
{
    int status;

    if (waitpid(pid, &status, WNOHANG) != pid) {
        return false;
    }
    g_autofree char *said = read_output(log_path);
    int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    q_set_error(error, Q_ERROR_IO, "start failed: QEMU exited with code %d%s%s%s", code,
                *said != '\0' ? ": " : "", said,
                strstr(said, "Image is corrupt") != NULL
                    ? "; restore a backup, or repair the image with 'qemu-img check -r "
                      "all'; " STORAGE_REPAIR_RISK
                    : "");
    q_error_set_quote(error, said);
    return true;
}

bool
guest_launch(uint32_t vmid, const char *const *argv, const char *variable, Restriction *restriction,
             int timeout_ms, bool urgent, char **output, GError **error)
{
    g_autofree char *log_path = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.log", vmid);
    g_autofree char *socket_path = qmp_socket_path(vmid, "qmp-own");
    QWait wait = q_wait_begin(timeout_ms, POLL_MS);
    pid_t pid = spawn(argv, variable, -1, restriction, log_path, error);

    restriction_free(restriction);
    if (pid < 0) {
        return q_prefix_error(error, "start failed: ");
    }
    if (urgent) {
        q_session_prioritize(pid, true);
    }
    while (!ended(pid, log_path, error)) {
        g_autoptr(Qmp) qmp =
            access(socket_path, F_OK) == 0 ? qmp_connect(vmid, ANSWER_MS, NULL) : NULL;

        if (qmp != NULL) {
            if (urgent) {
                q_session_prioritize(pid, false);
            }
            *output = read_output(log_path);
            return true;
        }
        if (!q_wait_pause(&wait, NULL)) {
            kill(pid, SIGKILL); /* our child, not yet waited for: nobody else has this pid */
            waitpid(pid, NULL, 0);
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "start failed: QEMU does not respond after %d s", timeout_ms / 1000);
        }
    }
    return false;
}

bool
guest_launch_helper(const char *const *argv, int fd, const char *log_path, GError **error)
{
    return spawn(argv, NULL, fd, NULL, log_path, error) >= 0;
}

bool
guest_launch_daemon(const char *const *argv, Restriction *restriction, const char *log_path,
                    int timeout_ms, GError **error)
{
    QWait wait = q_wait_begin(timeout_ms, POLL_MS);
    pid_t pid = spawn(argv, NULL, -1, restriction, log_path, error);
    int status = -1;

    if (pid < 0) {
        return false;
    }
    while (waitpid(pid, &status, WNOHANG) == 0) {
        if (!q_wait_pause(&wait, NULL)) {
            kill(-pid, SIGKILL);
            waitpid(pid, NULL, 0);
            return q_set_error(error, Q_ERROR_TIMEOUT, "%s did not start within %d s", argv[0],
                               timeout_ms / 1000);
        }
    }
    g_autofree char *output = read_output(log_path);
    return status == 0 || q_set_error(error, Q_ERROR_IO, "%s failed: %s", argv[0], output);
}
