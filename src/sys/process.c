#include "sys/process.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/progress.h"
#include "sys/stop.h"

enum { OUTPUT_MAX_BYTES = 16 * 1024 * 1024, HOST_NAME_MAX_BYTES = 256, TICK_MS = 1000 };

/* In the child, between fork and exec: own process group, so that a timeout ends helpers too. What
 * nobody waits for ends as well, or it would still write to a disk that others use by then; in
 * order, because LVM must not be cut off in the middle. */
static void
child_setup(gpointer parent)
{
    sigset_t term;

    setpgid(0, 0);
    if (parent == NULL) {
        return;
    }
    signal(SIGTERM, SIG_DFL);
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_UNBLOCK, &term, NULL);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != GPOINTER_TO_INT(parent) && getppid() != 0) { /* 0: in another namespace */
        _exit(128 + SIGTERM);                                     /* it has died already */
    }
}

static bool
spawn(const char *const *argv, const QRunOptions *options, bool want_out, bool want_err, pid_t *pid,
      int fds[3], GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_auto(GStrv) env = g_get_environ();
    GSpawnFlags flags = G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD;
    bool with_input = options != NULL && options->input != NULL;
    int in_fd = options != NULL && options->input_fd > 0 ? options->input_fd : -1;
    int out_fd = options != NULL && options->output_fd > 0 ? options->output_fd : -1;

    for (int i = 0; options != NULL && options->env != NULL && options->env[i] != NULL; i++) {
        g_auto(GStrv) pair = g_strsplit(options->env[i], "=", 2);
        env = g_environ_setenv(env, pair[0], pair[1] != NULL ? pair[1] : "", TRUE);
    }
    gpointer parent = options != NULL && options->outlives ? NULL : GINT_TO_POINTER(getpid());
    flags |= want_err ? 0 : G_SPAWN_CHILD_INHERITS_STDERR;
    if (!g_spawn_async_with_pipes_and_fds(
            NULL, (const char *const *)argv, (const char *const *)env, flags, child_setup, parent,
            in_fd, out_fd, -1, NULL, NULL, 0, pid, with_input && in_fd < 0 ? &fds[0] : NULL,
            want_out && out_fd < 0 ? &fds[1] : NULL, want_err ? &fds[2] : NULL, &cause)) {
        bool missing = g_error_matches(cause, G_SPAWN_ERROR, G_SPAWN_ERROR_NOENT);
        return q_wrap_error(error, cause, missing ? Q_ERROR_NOT_FOUND : Q_ERROR_IO,
                            "cannot run '%s': %s", argv[0],
                            missing ? "it is not installed" : cause->message);
    }
    return true;
}

static void
pump_out(int *fd, GString *into)
{
    [[gnu::uninitialized]] char buffer[65536];
    ssize_t got = read(*fd, buffer, sizeof buffer);

    if (got > 0) {
        size_t room = OUTPUT_MAX_BYTES - into->len;
        g_string_append_len(into, buffer, MIN((size_t)got, room));
    } else if (got == 0 || errno != EINTR) {
        close(*fd);
        *fd = -1;
    }
}

static void
pump_in(int *fd, const char **input)
{
    ssize_t sent = write(*fd, *input, strlen(*input));

    if (sent >= 0) {
        *input += sent;
    }
    if (**input == '\0' || (sent < 0 && errno != EINTR && errno != EAGAIN)) {
        close(*fd);
        *fd = -1;
    }
}

typedef struct {
    QProgress all, own;
    uint64_t elsewhere;
} ChildProgress;

static bool
is_stalled(ChildProgress *progress, pid_t pid, const QRunOptions *options, size_t output_bytes)
{
    uint64_t own = q_progress_of_process(pid) + q_progress_in_kernel(pid) + output_bytes;

    if (options->progress != NULL && q_progress_is_stalled(&progress->own, own)) {
        progress->elsewhere = options->progress(pid, options->data);
        progress->own.changed_ms = q_clock_mono_ms();
    }
    return q_progress_is_stalled(&progress->all, own + progress->elsewhere);
}

/* Until both outputs are closed. Returns false at the deadline, or when the caller's tick() or a
 * signal says so: then @why. */
static bool
pump(pid_t pid, int fds[3], const QRunOptions *options, GString *out, GString *err,
     int64_t deadline_ms, const char **why)
{
    const char *input = options != NULL ? options->input : NULL;
    bool ticks = options != NULL && options->tick != NULL;
    int stall_ms = options != NULL ? options->stall_ms : 0;
    ChildProgress progress = { q_progress_start(stall_ms), q_progress_start(stall_ms / 4) };
    bool wakes = ticks || stall_ms > 0 || q_stop_is_held();
    int each_ms = ticks && options->tick_ms > 0 ? options->tick_ms : TICK_MS;
    int64_t next_tick_ms = q_clock_mono_ms() + each_ms;

    while (fds[0] >= 0 || fds[1] >= 0 || fds[2] >= 0) {
        struct pollfd set[3] = { { fds[0], POLLOUT }, { fds[1], POLLIN }, { fds[2], POLLIN } };
        int64_t left = deadline_ms == 0 ? -1 : deadline_ms - q_clock_mono_ms();

        if (deadline_ms != 0 && left <= 0) {
            return false;
        }
        if (stall_ms > 0 && is_stalled(&progress, pid, options, out->len + err->len)) {
            return false;
        }
        if (q_stop_take()) {
            *why = "interrupted by signal";
            return false;
        }
        if (ticks && q_clock_mono_ms() >= next_tick_ms) {
            next_tick_ms = q_clock_mono_ms() + each_ms;
            if (!options->tick(out->str, options->data)) {
                *why = "cancelled";
                return false;
            }
        }
        if (wakes && (left < 0 || left > MIN(each_ms, TICK_MS))) {
            left = MIN(each_ms, TICK_MS);
        }
        if (poll(set, 3, left) < 0 && errno != EINTR) {
            return false;
        }
        if (fds[0] >= 0 && set[0].revents != 0) {
            pump_in(&fds[0], &input);
        }
        if (fds[1] >= 0 && set[1].revents != 0) {
            pump_out(&fds[1], out);
        }
        if (fds[2] >= 0 && set[2].revents != 0) {
            pump_out(&fds[2], err);
        }
    }
    return true;
}

/* Reaps; -1 when the deadline passed first. */
static int
reap(pid_t pid, int64_t deadline_ms)
{
    enum { POLL_US = 2000 };
    int status;

    for (;;) {
        pid_t got = waitpid(pid, &status, deadline_ms == 0 ? 0 : WNOHANG);

        if (got == pid) {
            return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        }
        if (got < 0 && errno != EINTR) {
            return -1;
        }
        if (deadline_ms != 0 && q_clock_mono_ms() >= deadline_ms) {
            return -1;
        }
        if (got == 0) {
            g_usleep(POLL_US);
        }
    }
}

/* A child may close its outputs long before it exits, and tick() must still be able to end it.
 * Returns: as reap(); -1 also with @why */
static int
reap_with_ticks(pid_t pid, const QRunOptions *options, const char *out, int64_t deadline_ms,
                const char **why)
{
    if (options == NULL || options->tick == NULL) {
        return reap(pid, deadline_ms);
    }
    for (;;) {
        int64_t tick_ms = q_clock_mono_ms() + (options->tick_ms > 0 ? options->tick_ms : TICK_MS);

        if (deadline_ms != 0 && deadline_ms <= tick_ms) {
            return reap(pid, deadline_ms);
        }
        int status = reap(pid, tick_ms);
        if (status >= 0 || q_clock_mono_ms() < tick_ms) { /* early: waitpid() has failed */
            return status;
        }
        if (!options->tick(out, options->data)) {
            *why = "cancelled";
            return -1;
        }
    }
}

static gpointer
reap_later(gpointer pid)
{
    reap(GPOINTER_TO_INT(pid), 0);
    return NULL;
}

/* SIGKILL does not end a process in uninterruptible sleep, such as one that waits for a suspended
 * ZFS pool. The caller's time limit holds anyway: a thread collects such a process when it exits.
 */
static void
kill_and_reap(pid_t pid)
{
    enum { KILL_WAIT_MS = 2000 };

    kill(-pid, SIGKILL);
    if (reap(pid, q_clock_mono_ms() + KILL_WAIT_MS) < 0) {
        g_thread_unref(g_thread_new("reap", reap_later, GINT_TO_POINTER(pid)));
    }
}

int
q_run(const char *const *argv, const QRunOptions *options, char **out, char **err, GError **error)
{
    g_autoptr(GString) out_text = g_string_new(NULL), err_text = g_string_new(NULL);
    int timeout_ms = options != NULL ? options->timeout_ms : 0;
    int64_t deadline = timeout_ms > 0 ? q_clock_mono_ms() + timeout_ms : 0;
    int fds[3] = { -1, -1, -1 };
    pid_t pid;

    if (!spawn(argv, options, out != NULL, err != NULL, &pid, fds, error)) {
        return -1;
    }
    if (options != NULL && options->pid_file != NULL) {
        g_autofree char *text = g_strdup_printf("%d", pid);

        Q_BEST_EFFORT(q_file_write_atomic(options->pid_file, text, strlen(text), 0600, NULL));
    }
    if (fds[0] >= 0) {
        fcntl(fds[0], F_SETFL, O_NONBLOCK); /* a child that does not read must not stop us */
    }
    const char *why = NULL;
    bool done = pump(pid, fds, options, out_text, err_text, deadline, &why);
    int status = done ? reap_with_ticks(pid, options, out_text->str, deadline, &why) : -1;
    for (int i = 0; i < 3; i++) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
    if (status < 0) {
        kill_and_reap(pid);
        if (why != NULL) {
            q_set_error(error, Q_ERROR_BUSY, "%s", why);
        } else if (options != NULL && options->stall_ms > 0 && timeout_ms == 0) {
            q_set_error(error, Q_ERROR_TIMEOUT, "'%s' made no progress for %d ms", argv[0],
                        options->stall_ms);
        } else {
            q_set_error(error, Q_ERROR_TIMEOUT, "'%s' did not finish within %d ms", argv[0],
                        timeout_ms);
        }
        return -1;
    }
    if (out != NULL) {
        *out = g_string_free(g_steal_pointer(&out_text), FALSE);
    }
    if (err != NULL) {
        *err = g_string_free(g_steal_pointer(&err_text), FALSE);
    }
    return status;
}

bool
q_run_ok(const char *const *argv, const QRunOptions *options, char **out, GError **error)
{
    g_autofree char *text = NULL, *err = NULL;
    int status = q_run(argv, options, &text, &err, error);

    if (status < 0) {
        return false;
    }
    if (status != 0) {
        char *hint = strstr(err, "\n  Run `"); /* LVM's tools end so, behind their reason */

        if (hint != NULL) {
            *hint = '\0';
        }
        char *last = g_strrstr(g_strchomp(err), "\n");
        const char *why = last != NULL ? last + 1 : err;
        q_set_error(error, Q_ERROR_IO, "'%s' failed with status %d%s%s", argv[0], status,
                    *why != '\0' ? ": " : "", why);
        return q_error_set_quote(error, why);
    }
    if (out != NULL) {
        *out = g_steal_pointer(&text);
    }
    return true;
}

/* The fields of /proc/PID/stat behind the command, which may hold blanks and parentheses. */
static bool
read_stat(pid_t pid, char *state, uint64_t *ticks)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", (int)pid);
    g_autofree char *text = q_file_read(path, 4096, NULL, NULL);
    const char *fields = text != NULL ? strrchr(text, ')') : NULL;
    unsigned long long start;

    if (fields == NULL
        || sscanf(
               fields + 1,
               " %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %*d %*d %llu",
               state, &start)
               != 2) {
        return false;
    }
    *ticks = start;
    return true;
}

uint64_t
q_process_start_ticks(pid_t pid)
{
    uint64_t ticks = 0;
    char state;

    return read_stat(pid, &state, &ticks) ? ticks : 0;
}

bool
q_process_alive(pid_t pid, uint64_t start_ticks)
{
    uint64_t ticks;
    char state;

    return read_stat(pid, &state, &ticks) && ticks == start_ticks && state != 'Z' && state != 'X';
}

char *
q_boot_id(void)
{
    g_autofree char *kernel = q_file_read("/proc/sys/kernel/random/boot_id", 64, NULL, NULL);

    return g_strdup_printf("%s-%" G_GUINT64_FORMAT, kernel != NULL ? g_strchomp(kernel) : "unknown",
                           q_process_start_ticks(1));
}

char *
q_node_name(void)
{
    g_autofree char *settled = q_file_read(Q_NODE_FILE, HOST_NAME_MAX_BYTES, NULL, NULL);

    return settled != NULL && *settled != '\0' ? g_steal_pointer(&settled) : q_host_name();
}

char *
q_host_name(void)
{
    char name[HOST_NAME_MAX_BYTES] = "localhost";

    gethostname(name, sizeof name - 1);
    name[strcspn(name, ".")] = '\0';
    return g_strdup(name);
}
