#include "task/worker.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>
#include "cfs/client/client.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "task/archive.h"
#include "task/list.h"
#include "task/log_priv.h"
#include "task/task.h"

enum { SPEC_MAX_BYTES = 4 * 1024 * 1024 };

static JsonObject *
read_spec(GError **error)
{
    g_autofree char *text = NULL;
    size_t length;

    if (lseek(STDIN_FILENO, 0, SEEK_SET) != 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "tasks are started by the daemons and commands, not manually");
        return NULL;
    }
    text = q_file_read("/dev/stdin", SPEC_MAX_BYTES, &length, error);
    return text != NULL ? q_json_parse_object(text, length, error) : NULL;
}

/* ------------------------------------------------------------------ registering */

static Upid *
own_upid(JsonObject *spec, GError **error)
{
    const char *type = q_json_string(spec, "type", "");
    const char *id = q_json_string(spec, "id", "");
    const char *user = q_json_string(spec, "user", "");

    if (!upid_type_is_valid(type) || !upid_id_is_valid(id) || *user == '\0') {
        q_set_error(error, Q_ERROR_INVALID, "task type '%s', id '%s', user '%s': malformed", type,
                    id, user);
        return NULL;
    }
    Upid *upid = g_new0(Upid, 1);
    upid->node = q_node_name();
    upid->pid = getpid();
    upid->start_ticks = q_process_start_ticks(getpid());
    upid->started_at_s = q_clock_wall_s();
    upid->type = g_strdup(type);
    upid->id = g_strdup(id);
    upid->user = g_strdup(user);
    return upid;
}

static bool
say(int fd, const char *format, const char *what)
{
    return dprintf(fd, format, what) > 0;
}

/* Creates the log, makes it standard output, and reports the UPID or the error to the starter.
 * @archiver: (out): for task_archive_finish() */
static Upid *
register_task(JsonObject *spec, GError *spec_error, char *padding, int *archiver)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Upid) upid = spec != NULL ? own_upid(spec, &error) : NULL;
    int log = upid != NULL ? task_list_register(upid, &error) : -1;

    if (log < 0 && task_is_limit_error(error)) {
        say(STDOUT_FILENO, "limit %s\n", upid->user);
        return NULL;
    }
    if (log < 0) {
        say(STDOUT_FILENO, "error %s\n", (spec != NULL ? error : spec_error)->message);
        return NULL;
    }
    g_autofree char *text = upid_text(upid);
    *archiver = task_archive_start(upid, padding);
    say(STDOUT_FILENO, "%s\n", text);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    close(log);
    return g_steal_pointer(&upid);
}

/*
 * Overwrites the arguments, up to the end of @padding, with what ps shall show. If their last byte
 * is not NUL, the kernel takes the first string for the whole command line (proc_pid_cmdline(5)).
 */
void
task_set_title(char *padding, const char *title)
{
    if (padding != NULL) {
        char *end = padding + strlen(padding);

        g_strlcpy(program_invocation_name, title, end - program_invocation_name);
        *end = ' ';
    }
}

/* ------------------------------------------------------------------ running */

static void
on_interrupt(int number)
{
    static const char line[] = "TASK ERROR: received interrupt\n";

    if (write(STDOUT_FILENO, line, sizeof line - 1) < 0) {
        _exit(2);
    }
    _exit(1);
}

/* To the other nodes: the list of this one, and a line in the cluster's log.
 * @status: (nullable): it begins */
static void
publish(CfsClient **cfs, const Upid *upid, const char *status)
{
    g_autofree char *text = upid_text(upid);
    g_autofree char *line = status == NULL ? g_strdup_printf("starting task %s", text)
                                           : g_strdup_printf("end task %s %s", text, status);
    bool failed =
        status != NULL && strcmp(status, "OK") != 0 && !g_str_has_prefix(status, "WARNINGS: ");

    /* The work does not wait for a cfsd that is away; how it ended does, for the others to hear. */
    if (*cfs == NULL && (status != NULL || g_file_test(Q_CFS_SOCKET, G_FILE_TEST_EXISTS))) {
        *cfs = cfs_client_connect("quorate task", NULL);
    }
    if (*cfs != NULL) {
        task_list_publish(*cfs);
        cfs_log(*cfs, failed ? LOG_ERR : LOG_INFO, "pvedaemon", upid->user, line);
    }
}

static char *running_as;

const char *
task_own_upid(void)
{
    return running_as;
}

int
task_main(char *padding, TaskRunFunc run)
{
    g_autoptr(GError) error = NULL;

    setsid(); /* a group of its own: what stops the task stops its helpers */
    g_autoptr(JsonObject) spec = read_spec(&error);
    int archiver = -1;
    g_autoptr(Upid) upid = register_task(spec, error, padding, &archiver);
    if (upid == NULL) {
        return 1;
    }
    g_autofree char *text = upid_text(upid);
    g_autofree char *title = g_strconcat("quorate task run ", text, NULL);
    task_set_title(padding, title);
    running_as = g_strdup(text);
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGTERM, on_interrupt);
    signal(SIGINT, on_interrupt);
    signal(SIGPIPE, SIG_IGN); /* only now: a task whose starter has given up must not run */

    CfsClient *cfs = NULL;
    int warnings = 0;
    int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    dup2(null, STDIN_FILENO);
    publish(&cfs, upid, NULL);
    g_autoptr(JsonObject) none = json_object_new();
    JsonObject *arguments = q_json_object(spec, "arguments");
    TaskWork work = { .upid = upid,
                      .text = text,
                      .method = q_json_string(spec, "method", ""),
                      .arguments = arguments != NULL ? arguments : none,
                      .client = q_json_string(spec, "client", NULL) };
    if (!run(&work, &warnings, &error) && error == NULL) {
        q_set_error(&error, Q_ERROR_INTERNAL, "failed for an unknown reason");
    }
    signal(SIGTERM, SIG_IGN); /* done: the final line is written once */
    signal(SIGINT, SIG_IGN);
    g_autofree char *final = task_log_final(error, warnings);
    fputs(final, stdout);
    fflush(stdout);
    g_strchomp(final);
    g_autofree char *status = task_status_of_line(final);
    task_archive_finish(archiver);
    publish(&cfs, upid, status);
    cfs_client_free(cfs);
    return error != NULL;
}
