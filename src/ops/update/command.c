#include "ops/update/command.h"
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/json.h"
#include "host/kernel.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/stop.h"
#include "sys/wait.h" /* NOLINT(readability-duplicate-include): not the C library's */

/* apt runs dpkg in a session of its own, so a process group does not hold the whole command. Its
 * processes are recognized by this variable, which has a new value in each run. */
#define RUN_VARIABLE "QUORATE_UPDATE_RUN"

enum {
    POLL_MS = 200,
    ASK_MS = 1000,
    TERM_MS = 3000, /* a task that is stopped has 5 s */
    KILL_MS = 10000,
    READ_MAX_BYTES = 1024 * 1024,
};

typedef struct {
    const CommandWatch *watch;
    JsonObject *record; /* {id, timeout, deadline-ms} */
    pid_t child;        /* 0: reaped, or started by another process */
    int status;
    GHashTable *groups; /* the process groups of the command */
} Run;

static void
run_clear(Run *run)
{
    g_clear_pointer(&run->record, json_object_unref);
    g_hash_table_unref(run->groups);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

static bool
child_is_running(Run *run)
{
    int status;

    if (run->child != 0 && waitpid(run->child, &status, WNOHANG) == run->child) {
        run->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        run->child = 0;
    }
    return run->child != 0;
}

static bool
has_variable(pid_t pid, const char *variable)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/environ", (int)pid);
    size_t length = 0;
    g_autofree char *all = q_file_read(path, READ_MAX_BYTES, &length, NULL);

    return all != NULL && memmem(all, length, variable, strlen(variable) + 1) != NULL;
}

static gboolean
group_is_gone(gpointer group, gpointer value, gpointer number)
{
    return kill(-GPOINTER_TO_INT(group), GPOINTER_TO_INT(number)) != 0;
}

/* Whole groups get the signal, for the processes that have cleared their environment.
 * @number: 0 only checks. Returns: whether any process is left */
static bool
signal_all(Run *run, int number)
{
    g_autofree char *variable =
        g_strconcat(RUN_VARIABLE "=", q_json_string(run->record, "id", ""), NULL);
    g_autoptr(GDir) proc = g_dir_open("/proc", 0, NULL);
    const char *name;

    child_is_running(run);
    while (proc != NULL && (name = g_dir_read_name(proc)) != NULL) {
        pid_t pid = (pid_t)g_ascii_strtoll(name, NULL, 10);
        pid_t group = pid > 1 && has_variable(pid, variable) ? getpgid(pid) : 0;

        if (group > 1 && group != getpgrp()) {
            g_hash_table_add(run->groups, GINT_TO_POINTER(group));
        }
    }
    g_hash_table_foreach_remove(run->groups, group_is_gone, GINT_TO_POINTER(number));
    return g_hash_table_size(run->groups) > 0;
}

/* Returns: false if a process survives, such as one that waits for a hung disk */
static bool
stop_all(Run *run)
{
    int64_t kill_at_ms = q_clock_mono_ms() + TERM_MS;
    QWait wait = q_wait_begin(TERM_MS + KILL_MS, POLL_MS);
    bool is_left = signal_all(run, SIGTERM);

    while (is_left && q_wait_pause(&wait, NULL)) {
        is_left = signal_all(run, q_clock_mono_ms() < kill_at_ms ? 0 : SIGKILL);
    }
    return !is_left;
}

static bool
await_end(Run *run, GError **error)
{
    bool is_own = run->child != 0;
    int64_t asked_ms = q_clock_mono_ms();
    QWait wait = q_wait_begin(q_json_int(run->record, "deadline-ms", 0) - asked_ms, POLL_MS);

    while (is_own ? child_is_running(run) : signal_all(run, 0)) {
        int64_t now_ms = q_clock_mono_ms();
        bool asks = now_ms - asked_ms >= ASK_MS;

        if (wait.expired) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "the update command has exceeded its time limit of %" PRId64 " s",
                               q_json_int(run->record, "timeout", 0));
        }
        if (q_stop_take() || (asks && run->watch->must_stop(run->watch->data))
            || !q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_BUSY, "the update command was stopped");
        }
        asked_ms = asks ? now_ms : asked_ms;
    }
    return true;
}

static bool
supervise(Run *run, GError **error)
{
    q_stop_hold();
    bool has_ended = await_end(run, error);
    bool is_gone = has_ended || stop_all(run);
    q_stop_release();

    /* The output may end within a line, and the task's result must begin one. */
    putchar('\n');
    if (!is_gone) {
        return q_prefix_error(error, "a process does not exit, although ");
    }
    unlink(run->watch->record_path);
    return has_ended;
}

bool
update_command_await(const CommandWatch *watch, GError **error)
{
    g_autofree char *text = q_file_read(watch->record_path, READ_MAX_BYTES, NULL, NULL);
    g_auto(Run) run = { .watch = watch,
                        .record = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL,
                        .groups = g_hash_table_new(NULL, NULL) };

    return run.record == NULL || supervise(&run, error);
}

static void
child_setup(gpointer data)
{
    setsid();
    signal(SIGPIPE, SIG_DFL);
}

static bool
spawn(Run *run, const char *command, GError **error)
{
    /* The outer shell keeps the variable, whatever the command executes. */
    const char *const argv[] = {
        "/bin/sh", "-c", "/bin/sh -c \"$1\"; exit $?", "sh", command, NULL
    };
    g_auto(GStrv) env = g_get_environ();
    g_autoptr(GError) cause = NULL;

    env = g_environ_setenv(env, "DEBIAN_FRONTEND", "noninteractive", TRUE);
    env = g_environ_setenv(env, "APT_LISTCHANGES_FRONTEND", "none", TRUE);
    env = g_environ_setenv(env, RUN_VARIABLE, q_json_string(run->record, "id", ""), TRUE);
    fflush(stdout);
    return g_spawn_async(NULL, (char **)argv, env, G_SPAWN_DO_NOT_REAP_CHILD, child_setup, NULL,
                         &run->child, &cause)
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot run the update command: %s",
                           cause->message);
}

bool
update_command_run(const CommandWatch *watch, const char *command, int64_t timeout_s,
                   GError **error)
{
    if (!update_command_await(watch, error)) {
        return false;
    }
    g_autofree char *id = g_uuid_string_random();
    g_auto(Run) run = { .watch = watch,
                        .record = q_json_with_string("id", id),
                        .groups = g_hash_table_new(NULL, NULL) };

    json_object_set_int_member(run.record, "timeout", timeout_s);
    json_object_set_int_member(run.record, "deadline-ms", q_clock_mono_ms() + timeout_s * 1000);
    g_autofree char *text = q_json_object_text(run.record, Q_JSON_COMPACT);
    return q_file_write_atomic(watch->record_path, text, strlen(text), 0600, error)
           && spawn(&run, command, error) && supervise(&run, error)
           && (run.status == 0
               || q_set_error(error, Q_ERROR_IO, "the update command failed with status %d",
                              run.status));
}

bool
update_needs_reboot(void)
{
    g_autofree char *running = kernel_running(), *next = kernel_next("", running);

    /* Debian's kernel packages do not create this file themselves. */
    return access("/run/reboot-required", F_OK) == 0 || kernel_is_newer(next, running);
}
