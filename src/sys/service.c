#include "sys/service.h"
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

#define LAB_SOCKET "/run/lab/init"

enum { REQUEST_TIMEOUT_S = 60, LOCK_WAIT_MS = 2000, ASK_TRIES = 3 };

bool
q_service_has_systemd(void)
{
    return g_file_test("/run/systemd/system", G_FILE_TEST_IS_DIR);
}

/* One request to the lab host's supervisor. Returns: the word after "ok", or NULL with the reason.
 */
static char *
ask_lab(const char *verb, const char *name, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = LAB_SOCKET };
    struct timeval timeout = { .tv_sec = REQUEST_TIMEOUT_S };
    g_autofree char *request = g_strdup_printf("%s %s", verb, name);
    char answer[512] = "";
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (connect(fd, (struct sockaddr *)&address, sizeof address) != 0
        || send(fd, request, strlen(request), MSG_NOSIGNAL) < 0
        || recv(fd, answer, sizeof answer - 1, 0) <= 0) {
        q_set_error_errno(error, errno, "cannot %s service '%s': the host's supervisor", verb,
                          name);
        close(fd);
        return NULL;
    }
    close(fd);
    if (g_str_has_prefix(answer, "ok")) {
        return g_strdup(g_strstrip(answer + 2));
    }
    q_set_error(error, Q_ERROR_IO, "cannot %s service '%s': %s", verb, name,
                g_str_has_prefix(answer, "error ") ? answer + 6 : answer);
    return NULL;
}

static bool
request(const char *verb, const char *name, GError **error)
{
    if (q_service_has_systemd()) {
        const char *argv[] = { "systemctl", verb, name, NULL };
        return q_run_ok(argv, &(QRunOptions){ .timeout_ms = REQUEST_TIMEOUT_S * 1000 }, NULL,
                        error);
    }
    if (g_file_test(LAB_SOCKET, G_FILE_TEST_EXISTS)) {
        g_autofree char *state = ask_lab(verb, name, error);
        return state != NULL;
    }
    return q_set_error(
        error, Q_ERROR_UNSUPPORTED,
        "cannot %s service '%s': this host runs neither systemd nor a lab's supervisor", verb,
        name);
}

bool
q_service_start(const char *name, GError **error)
{
    return request("start", name, error);
}

bool
q_service_stop(const char *name, GError **error)
{
    return request("stop", name, error);
}

bool
q_service_restart(const char *name, GError **error)
{
    return request("restart", name, error);
}

void
q_service_kill(const char *name)
{
    if (q_service_has_systemd()) {
        const char *argv[] = { "systemctl", "kill", "--signal=KILL", name, NULL };
        Q_BEST_EFFORT(
            q_run_ok(argv, &(QRunOptions){ .timeout_ms = REQUEST_TIMEOUT_S * 1000 }, NULL, NULL));
    } else {
        g_free(ask_lab("kill", name, NULL));
    }
}

bool
q_service_reload(const char *name, GError **error)
{
    return request(q_service_has_systemd() ? "reload-or-restart" : "restart", name, error);
}

bool
q_machine_end(bool reboot, GError **error)
{
    if (q_service_has_systemd()) {
        const char *argv[] = { "systemctl", reboot ? "reboot" : "poweroff", "--no-block", NULL };
        return q_run_ok(argv, &(QRunOptions){ .timeout_ms = REQUEST_TIMEOUT_S * 1000 }, NULL,
                        error);
    }
    g_autofree char *answer = ask_lab(reboot ? "reboot" : "shutdown", "", error);
    return answer != NULL;
}

bool
q_service_running(const char *name)
{
    if (q_service_has_systemd()) {
        const char *argv[] = { "systemctl", "is-active", "--quiet", name, NULL };
        return q_run(argv, NULL, NULL, NULL, NULL) == 0;
    }
    g_autofree char *state = ask_lab("state", name, NULL);
    return g_strcmp0(state, "running") == 0;
}

static const struct {
    const char *kind; /* its unit is KIND.target */
    QHostPlan plan;
} ends[] = {
    { "reboot", Q_HOST_REBOOTS },      { "kexec", Q_HOST_REBOOTS },
    { "soft-reboot", Q_HOST_REBOOTS }, { "poweroff", Q_HOST_POWERS_OFF },
    { "halt", Q_HOST_POWERS_OFF },
};

QHostPlan
q_service_parse_kind(const char *kind)
{
    for (size_t i = 0; i < G_N_ELEMENTS(ends); i++) {
        if (strcmp(kind, ends[i].kind) == 0)
            return ends[i].plan;
    }
    return Q_HOST_STAYS;
}

static bool
has_job(const char *jobs, const char *unit, const char *type)
{
    g_auto(GStrv) lines = g_strsplit(jobs, "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = g_strsplit_set(*line, " \t", -1);
        if (g_strv_contains((const char *const *)words, unit)
            && g_strv_contains((const char *const *)words, type))
            return true;
    }
    return false;
}

QHostPlan
q_service_parse_jobs(const char *jobs)
{
    for (size_t i = 0; i < G_N_ELEMENTS(ends); i++) {
        g_autofree char *unit = g_strconcat(ends[i].kind, ".target", NULL);
        if (has_job(jobs, unit, "start"))
            return ends[i].plan;
    }
    return Q_HOST_STAYS;
}

QHostPlan
q_service_ask_plan(const char *systemctl, const char *nologin)
{
    const char *argv[] = { systemctl, "list-jobs", "--no-legend", "--no-pager", NULL };
    g_autoptr(GError) error = NULL;

    for (int try = 0; try < ASK_TRIES; try++) {
        g_autofree char *jobs = NULL;
        g_clear_error(&error);
        if (q_run_ok(argv, &(QRunOptions){ .timeout_ms = 2000 }, &jobs, &error)) {
            return q_service_parse_jobs(jobs);
        }
    }
    /* A host that goes down lets nobody log in any more. Whether it comes back is not known. */
    bool goes_down = g_file_test(nologin, G_FILE_TEST_EXISTS);
    q_warn("systemd does not say whether this host goes down; it %s: %s",
           goes_down ? "lets nobody log in, so it does" : "seems to stay", error->message);
    return goes_down ? Q_HOST_POWERS_OFF : Q_HOST_STAYS;
}

QHostPlan
q_service_host_plan(void)
{
    return q_service_has_systemd() ? q_service_ask_plan("systemctl", "/run/nologin") : Q_HOST_STAYS;
}

bool
q_service_has_stop_job(const char *unit)
{
    const char *argv[] = { "systemctl", "list-jobs", "--no-legend", "--no-pager", NULL };
    g_autofree char *jobs = NULL;

    return q_service_has_systemd()
           && q_run_ok(argv, &(QRunOptions){ .timeout_ms = 2000 }, &jobs, NULL)
           && has_job(jobs, unit, "stop");
}

bool
q_service_takes_no_words(int argc, char **argv)
{
    g_autofree char *name = argc > 0 ? g_path_get_basename(argv[0]) : g_strdup("the daemon");

    if (argc <= 1) {
        return true;
    }
    fprintf(stderr, "%s takes no arguments, not '%s': it is a service, 'systemctl start %s'\n",
            name, argv[1], name);
    return false;
}

QFileLock *
q_service_lock(const char *name, GError **error)
{
    g_autofree char *path = g_strdup_printf(Q_RUN_DIR "/%s.lock", name);
    struct group *group = getgrnam("www-data");

    if (!q_file_make_dir(Q_RUN_DIR, 0750, error)) {
        return NULL;
    }
    if (group != NULL && chown(Q_RUN_DIR, (uid_t)-1, group->gr_gid) != 0) {
        q_set_error_errno(error, errno, "cannot give %s to group www-data", Q_RUN_DIR);
        return NULL;
    }
    return q_file_lock(path, LOCK_WAIT_MS, error);
}
