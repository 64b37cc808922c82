#include "task/task.h"
#include <glib/gstdio.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/process.h"
#include "task/list.h"
#include "task/log.h"
#include "task/log_priv.h"
#include "task/worker.h"

/*
 * Real workers: this test's own program stands in for `quorate` (it is found beside itself under
 * that name), so that a task goes the whole way: new, log, UPID, exec, run, list.
 */
static char *folder;

static bool
run_work(const TaskWork *work, int *warnings, GError **error)
{
    const char *word = q_json_string(work->arguments, "word", "");

    printf("method %s, word %s\n", work->method, word);
    if (strcmp(work->method, "fail") == 0) {
        return q_set_error(error, Q_ERROR_IO, "it is broken:\nreally");
    }
    if (strcmp(work->method, "blame") == 0) {
        q_error_blame(error, "net1", "no such bridge");
        return q_error_blame(error, "cores", "too many");
    }
    if (strcmp(work->method, "warn") == 0) {
        printf("WARN: careful\n");
        *warnings = 1;
    }
    if (strcmp(work->method, "sleep") == 0 || strcmp(work->method, "stubborn") == 0) {
        signal(SIGTERM, strcmp(work->method, "stubborn") == 0 ? SIG_IGN : SIG_DFL);
        printf("asleep\n");
        fflush(stdout);
        for (;;) {
            pause();
        }
    }
    if (strcmp(work->method, "wait") == 0) {
        printf("asleep\n");
        fflush(stdout);
        for (;;) {
            pause();
        }
    }
    return true;
}

static char *
start_unlogged(const char *method, const char *id)
{
    g_autoptr(JsonObject) arguments = json_object_new();
    g_autoptr(GError) error = NULL;

    json_object_set_string_member(arguments, "word", "geheim");
    TaskSpec spec = {
        .type = "qmtest", .id = id, .user = "root@pam", .method = method, .arguments = arguments
    };
    char *upid = task_start(&spec, &error);
    g_assert_no_error(error);
    return upid;
}

static char *
start(const char *method, const char *id)
{
    char *upid = start_unlogged(method, id);
    g_autofree char *log = task_log_path(upid);

    g_assert_true(g_file_test(log, G_FILE_TEST_EXISTS)); /* before anybody knows its name */
    return upid;
}

static void
wait_for_line(const char *upid, const char *line)
{
    for (int i = 0; i < 500; i++) {
        int64_t total;
        g_autoptr(JsonArray) lines = task_log_lines(upid, 0, 0, &total);
        for (guint n = 0; n < json_array_get_length(lines); n++) {
            JsonObject *row = json_array_get_object_element(lines, n);
            if (strcmp(q_json_string(row, "t", ""), line) == 0) {
                return;
            }
        }
        g_usleep(10000);
    }
    g_error("no line '%s'", line);
}

static void
assert_ends(const char *upid, const char *expected)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *status = task_wait(upid, 20000, &error);

    g_assert_no_error(error);
    g_assert_cmpstr(status, ==, expected);
}

static void
test_ends(void)
{
    static const struct {
        const char *method, *status;
    } cases[] = {
        { "work", "OK" },
        { "fail", "it is broken: really" },
        { "blame", "Parameter verification failed. net1: no such bridge; cores: too many" },
        { "warn", "WARNINGS: 1" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *upid = start(cases[i].method, "100");
        assert_ends(upid, cases[i].status);
    }
}

/* What a command shows: the lines, not the final one. */
static void
test_follow(void)
{
    g_autofree char *upid = start("work", "101");
    g_autoptr(GError) error = NULL;
    g_autofree char *path = g_build_filename(folder, "followed", NULL);
    FILE *out = fopen(path, "w+");

    g_autofree char *status = task_log_follow(upid, fileno(out), NULL, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(status, ==, "OK");
    fclose(out);
    g_autofree char *text = q_file_read(path, 4096, NULL, NULL);
    g_assert_cmpstr(text, ==, "method work, word geheim\n");
}

static void
test_log_mode(void)
{
    g_autofree char *upid = start("work", NULL);
    g_autofree char *path = task_log_path(upid);
    struct stat info;

    assert_ends(upid, "OK");
    g_assert_cmpint(stat(path, &info), ==, 0);
    g_assert_cmpint(info.st_mode & 0777, ==, 0640);
}

static void
test_stop(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *polite = start("wait", "102");
    g_autoptr(Upid) upid = upid_parse(polite, NULL);

    wait_for_line(polite, "asleep");
    g_assert_true(task_running(upid));
    g_assert_true(task_stop(upid, &error));
    g_assert_no_error(error);
    assert_ends(polite, "received interrupt");
    g_assert_true(task_stop(upid, &error)); /* again is fine */

    g_autofree char *stubborn = start("stubborn", "103");
    g_autoptr(Upid) second = upid_parse(stubborn, NULL);
    wait_for_line(stubborn, "asleep");
    g_assert_true(task_stop(second, &error));
    g_assert_no_error(error);
    assert_ends(stubborn, "worker ended without result");
}

/* Nobody is there to say how it ended: the log gets its last line from whoever asks. */
static void
test_killed(void)
{
    g_autofree char *text = start("sleep", "104");
    g_autoptr(Upid) upid = upid_parse(text, NULL);
    g_autofree char *path = task_log_path(text);

    wait_for_line(text, "asleep");
    g_assert_cmpint(kill(upid->pid, SIGKILL), ==, 0);
    assert_ends(text, "worker ended without result");
    assert_ends(text, "worker ended without result");
    g_autofree char *log = q_file_read(path, 4096, NULL, NULL);
    g_assert_cmpstr(log, ==,
                    "method sleep, word geheim\nasleep\nTASK ERROR: worker ended without result\n");
}

/* Its arguments are nobody's to read in the process list. */
static void
test_arguments_hidden(void)
{
    g_autofree char *text = start("sleep", "105");
    g_autoptr(Upid) upid = upid_parse(text, NULL);

    wait_for_line(text, "asleep");
    g_autofree char *path = g_strdup_printf("/proc/%d/cmdline", (int)upid->pid);
    g_autofree char *argv = NULL;
    gsize length;
    g_assert_true(g_file_get_contents(path, &argv, &length, NULL));
    for (gsize i = 0; i + 1 < length; i++) {
        argv[i] = argv[i] == '\0' ? ' ' : argv[i];
    }
    g_autofree char *expected = g_strdup_printf("quorate task run %s", text);
    g_assert_cmpstr(argv, ==, expected);
    g_assert_true(task_stop(upid, NULL));
}

static void
on_ended(const char *upid, const char *status, gpointer data)
{
    *(char **)data = g_strdup(status);
}

static void
on_started(const char *upid, const GError *error, gpointer data)
{
    g_assert_no_error(error);
    task_watch(upid, on_ended, data);
}

static void
test_async(void)
{
    g_autofree char *status = NULL;
    TaskSpec spec = { .type = "qmtest", .id = "106", .user = "root@pam", .method = "fail" };

    task_start_async(&spec, on_started, &status);
    while (status == NULL) {
        g_main_context_iteration(NULL, TRUE);
    }
    g_assert_cmpstr(status, ==, "it is broken: really");
}

static void
test_bad_start(void)
{
    g_autoptr(GError) error = NULL;
    TaskSpec spec = { .type = "qm/test", .id = "1", .user = "root@pam", .method = "work" };

    g_assert_null(task_start(&spec, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_nonnull(strstr(error->message, "malformed"));
}

/* ------------------------------------------------------------------ the list */

static GPtrArray *
query(const TaskQuery *query, int64_t *total)
{
    g_autoptr(GError) error = NULL;
    GPtrArray *found = task_list_query(query, total, &error);

    g_assert_no_error(error);
    return found;
}

static void
test_list(void)
{
    g_autofree char *running = start("wait", "200");
    char *upids[30];
    int64_t total;

    for (int i = 0; i < 30; i++) {
        g_autofree char *id = g_strdup_printf("3%02d", i);
        upids[i] = start(i % 3 == 0 ? "fail" : "work", id);
    }
    for (int i = 0; i < 30; i++) {
        assert_ends(upids[i], i % 3 == 0 ? "it is broken: really" : "OK");
        g_free(upids[i]);
    }
    g_autoptr(GPtrArray) all = query(&(TaskQuery){ .archive = true, .active = true }, &total);
    g_assert_cmpint(total, >=, 31);
    g_assert_cmpuint(all->len, ==, total);
    g_autoptr(GPtrArray) ended = query(&(TaskQuery){ .archive = true }, &total);
    for (guint i = 0; i < ended->len; i++) {
        g_assert_false(((TaskEntry *)ended->pdata[i])->running);
    }
    g_autoptr(GPtrArray) now = query(&(TaskQuery){ .active = true, .id = "200" }, &total);
    g_assert_cmpuint(now->len, ==, 1);
    g_assert_true(((TaskEntry *)now->pdata[0])->running);

    g_autoptr(GPtrArray) failed =
        query(&(TaskQuery){ .archive = true, .errors = true, .limit = 3 }, &total);
    g_assert_cmpuint(failed->len, ==, 3);
    g_assert_cmpint(total, >=, 10);
    g_autoptr(GPtrArray) one = query(&(TaskQuery){ .archive = true, .id = "305" }, &total);
    g_assert_cmpuint(one->len, ==, 1);
    g_assert_cmpstr(((TaskEntry *)one->pdata[0])->status, ==, "OK");
    g_autoptr(GPtrArray) nobody = query(&(TaskQuery){ .archive = true, .user = "ADA" }, &total);
    g_assert_cmpuint(nobody->len, ==, 0);
    g_autoptr(GPtrArray) root =
        query(&(TaskQuery){ .archive = true, .user = "ROOT", .start = 1, .limit = 2 }, &total);
    g_assert_cmpuint(root->len, ==, 2);

    g_autofree char *path = g_build_filename(folder, "active", NULL);
    g_autofree char *active = q_file_read(path, 65536, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(g_strchomp(active), "\n", -1);
    g_assert_cmpuint(g_strv_length(lines), ==, 25);
    g_autoptr(Upid) upid = upid_parse(running, NULL);
    g_assert_true(task_stop(upid, NULL));
}

static void
test_log_lines(void)
{
    int64_t total;
    g_autofree char *upid = start("work", "400");

    assert_ends(upid, "OK");
    g_autoptr(JsonArray) second = task_log_lines(upid, 1, 50, &total);
    g_assert_cmpint(total, ==, 2);
    g_assert_cmpuint(json_array_get_length(second), ==, 1);
    JsonObject *line = json_array_get_object_element(second, 0);
    g_assert_cmpint(q_json_int(line, "n", 0), ==, 2);
    g_assert_cmpstr(q_json_string(line, "t", ""), ==, "TASK OK");

    g_autoptr(JsonArray) none =
        task_log_lines("UPID:node1:0000A1B2:00C0FFEE:6B05AB47:qmstart:1:root@pam:", 0, 50, &total);
    g_assert_true(g_str_has_prefix(q_json_string(json_array_get_object_element(none, 0), "t", ""),
                                   "unable to open file - "));
}

static void
put(const char *name, const char *text)
{
    g_autofree char *path = g_build_filename(folder, name, NULL);

    g_assert_true(g_file_set_contents(path, text, -1, NULL));
}

/* A log lives as long as a list names its task. */
static void
test_forgotten(void)
{
    enum { ENDED = 30, FILLS_THE_INDEX = 1000 };
    g_autofree char *oldest = g_strdup("UPID:n1:00000001:00000001:00000010:qmtest:1:root@pam:"),
                    *newer = g_strdup("UPID:n1:00000002:00000002:00000020:qmtest:2:root@pam:"),
                    *first = task_log_path(oldest), *second = task_log_path(newer),
                    *log_folder = g_path_get_dirname(first),
                    *line = g_strdup_printf("%s 00000011 OK\n", oldest);
    g_autoptr(GString) index = g_string_new(NULL), active = g_string_new(NULL);
    g_autoptr(GError) error = NULL;

    g_assert_true(q_file_make_dir(log_folder, 0755, NULL));
    g_assert_true(g_file_set_contents(first, "TASK OK\n", -1, NULL));
    g_assert_true(g_file_set_contents(second, "TASK OK\n", -1, NULL));
    for (int i = 0; i < FILLS_THE_INDEX; i++) {
        g_string_append_printf(index, "%s 00000021 OK\n", newer);
    }
    for (int i = 0; i < ENDED; i++) {
        g_string_append_printf(
            active, "UPID:n1:%08X:00000003:%08X:qmtest:3:root@pam: 1 00000031 OK\n", i + 3, i + 48);
    }
    put("index.1", line);
    put("index", index->str);
    put("active", active->str);
    task_list_add("UPID:n1:00000063:00000004:00000063:qmtest:4:root@pam:", &error);
    g_assert_no_error(error);
    g_assert_false(g_file_test(first, G_FILE_TEST_EXISTS));
    g_assert_true(g_file_test(second, G_FILE_TEST_EXISTS));
}

/* A file in place of the log directories makes every write of a log fail. */
static void
test_disk_fails(void)
{
    g_autofree char *broken = g_build_filename(folder, "broken", NULL);
    int64_t total;

    g_assert_true(q_file_make_dir(broken, 0755, NULL));
    g_setenv("QUORATE_TASK_DIR", broken, TRUE);
    for (int i = 0; i < 16; i++) {
        g_autofree char *name = g_strdup_printf("broken/%X", i);
        put(name, "");
    }
    g_autofree char *good = start_unlogged("work", "500"), *bad = start_unlogged("fail", "501");
    assert_ends(good, "OK");
    assert_ends(bad, "it is broken: really");
    wait_for_line(good, "method work, word geheim");
    g_autoptr(GPtrArray) listed = query(&(TaskQuery){ .archive = true, .errors = true }, &total);
    g_assert_cmpint(total, ==, 1);

    for (int i = 0; i < 16; i++) {
        g_autofree char *path = g_strdup_printf("%s/%X", broken, i);
        g_assert_cmpint(unlink(path), ==, 0);
    }
    g_autofree char *later = start("work", "502");
    g_autofree char *path = task_log_path(bad), *live = task_log_live_path(bad);
    assert_ends(later, "OK");
    while (g_file_test(live, G_FILE_TEST_EXISTS)) {
        g_usleep(10000);
    }
    g_autofree char *log = q_file_read(path, 4096, NULL, NULL);
    g_assert_cmpstr(log, ==, "method fail, word geheim\nTASK ERROR: it is broken: really\n");
    g_autoptr(GPtrArray) all = query(&(TaskQuery){ .archive = true }, &total);
    g_assert_cmpint(total, ==, 3);
    g_setenv("QUORATE_TASK_DIR", folder, TRUE);
}

/* The lock of the lists blocks the archiver as a hung disk would. */
static void
test_disk_hangs(void)
{
    g_autofree char *path = g_build_filename(folder, ".active.lock", NULL);
    g_autoptr(QFileLock) lock = q_file_lock(path, 10000, NULL);
    int64_t total;

    g_assert_nonnull(lock);
    g_autofree char *upid = start_unlogged("warn", "503");
    assert_ends(upid, "WARNINGS: 1");
    g_autoptr(GPtrArray) one = query(&(TaskQuery){ .archive = true, .id = "503" }, &total);
    g_assert_cmpint(total, ==, 1);
}

/* The list names this very process as the worker of each of @count tasks of @user. */
static void
pretend_running(const char *user, int count)
{
    g_autoptr(GString) active = g_string_new(NULL);

    for (int i = 0; i < count; i++) {
        g_string_append_printf(active,
                               "UPID:n1:%08X:%08" G_GINT64_MODIFIER "X:00000063:qmtest:%d:%s: 0\n",
                               getpid(), q_process_start_ticks(getpid()), i, user);
    }
    put("active", active->str);
}

static void
test_limit(void)
{
    static const struct {
        const char *running;
        int count;
        const char *user;
        bool starts;
    } cases[] = {
        { "ada@pve", TASKS_OF_USER_MAX - 1, "ada@pve", true },
        { "ada@pve", TASKS_OF_USER_MAX, "ada@pve", false },
        { "ada@pve!ci", TASKS_OF_USER_MAX, "ada@pve!other", false },
        { "ada@pve", TASKS_OF_USER_MAX, "bob@pve", true },
        { "root@pam", TASKS_OF_USER_MAX, "root@pam", true },
        { "root@pam", TASKS_OF_USER_MAX, "root@pam!ci", true },
        { "root@pam!ci", TASKS_OF_USER_MAX, "root@pam!ci", false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%d of %s, then %s", cases[i].count, cases[i].running, cases[i].user);
        g_autoptr(GError) error = NULL;
        TaskSpec spec = { .type = "qmtest", .user = cases[i].user, .method = "work" };
        pretend_running(cases[i].running, cases[i].count);
        g_assert_true(task_list_has_room(cases[i].user, NULL) == cases[i].starts);
        g_autofree char *upid = task_start(&spec, &error);
        if (cases[i].starts) {
            g_assert_no_error(error);
            assert_ends(upid, "OK");
        } else {
            g_assert_cmpint(q_error_http_status(error), ==, 429);
            g_assert_nonnull(strstr(error->message, "limit of 64 running tasks"));
        }
    }
}

int
main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "task") == 0 && strcmp(argv[2], "new") == 0) {
        return task_main(argv[3], run_work);
    }
    g_test_init(&argc, &argv, NULL);
    g_autoptr(GError) error = NULL;
    folder = g_dir_make_tmp("quorate-task-XXXXXX", &error);
    g_assert_no_error(error);
    g_setenv("QUORATE_TASK_DIR", folder, TRUE);
    g_test_add_func("/task/ends", test_ends);
    g_test_add_func("/task/follow", test_follow);
    g_test_add_func("/task/log-mode", test_log_mode);
    g_test_add_func("/task/stop", test_stop);
    g_test_add_func("/task/killed", test_killed);
    g_test_add_func("/task/arguments-hidden", test_arguments_hidden);
    g_test_add_func("/task/async", test_async);
    g_test_add_func("/task/bad-start", test_bad_start);
    g_test_add_func("/task/list", test_list);
    g_test_add_func("/task/log-lines", test_log_lines);
    g_test_add_func("/task/forgotten", test_forgotten);
    g_test_add_func("/task/limit", test_limit);
    g_test_add_func("/task/disk-fails", test_disk_fails);
    g_test_add_func("/task/disk-hangs", test_disk_hangs);
    int status = g_test_run();
    const char *const remove[] = { "rm", "-rf", folder, NULL };
    q_run(remove, NULL, NULL, NULL, NULL);
    return status;
}
