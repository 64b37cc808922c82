#include <glib/gstdio.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "monitor/core/finding.h"
#include "ops/update/command.h"
#include "ops/update/core/findings.h"

/* ------------------------------------------------------------------ findings */

/* clang-format off */
#define LINK(number) { FINDING_LINK_DOWN, .node = "n1", .subject = (number) }
#define LOST(name, ...) { FINDING_STAYS_DOWN, .vmid = 100, .nodes = (const char *const[]){ (name), NULL }, .reason = (name), __VA_ARGS__ }
#define OFFLINE(id) { FINDING_STORAGE_OFFLINE, .node = "n1", .storage = (id) }
#define ON_N1(kind, why) { (kind), .node = "n1", .reason = (why) }
/* clang-format on */

/* As the doctor lists them. @findings: up to two */
static JsonArray *
rows_of(const Finding *findings)
{
    JsonArray *rows = json_array_new();

    for (int i = 0; i < 2 && findings[i].kind != 0; i++) {
        JsonObject *row = finding_append(rows, &findings[i]);
        g_autofree char *check = finding_check(row);

        json_object_set_string_member(row, "check", check);
    }
    return rows;
}

static void
test_findings(void)
{
    /* clang-format off */
    const struct {
        Finding before[2], now[2];
        bool in_maintenance, is_new;
        const char *of_0_5; /* (nullable): the count of @before, as that release has stored it */
    } cases[] = {
        { {},             { LINK("1") },            true,  true, "{}" },
        { { LINK("1") },  { LINK("1") },            false, false, "{\"link-down/fault/Corosync link  of node 'n1' is down\":1}" },
        { { LINK("1") },  { LINK("1"), LINK("2") }, false, true },
        { {},             { LOST("n1") },           true,  false, "{}" },
        { {},             { LOST("n1") },           false, true, "{\"recovery/warning/101\":1}" },
        { { LOST("n1") }, { LOST("n2") },           false, false, "{\"recovery/warning/100\":1}" },
        { {}, { ON_N1(FINDING_NODE_NOT_READY, "no LRM") },   true,  true },
        { {}, { ON_N1(FINDING_VERSION_DIFFERS, NULL) },      false, false },
        { {}, { LOST("n1", .is_planned = true) },            false, false },
        { { OFFLINE("nas1") },                        { OFFLINE("nas2") },                        false, true },
        { { ON_N1(FINDING_ROOT_SPACE, "86 %") },      { ON_N1(FINDING_ROOT_SPACE, "87 %") },      false, false },
        { { ON_N1(FINDING_WATCHDOG_UNTESTED, NULL) }, { ON_N1(FINDING_NO_WATCHDOG_NO_HA, "no") }, false, true },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(JsonArray) before = rows_of(cases[i].before), now = rows_of(cases[i].now);
        g_autoptr(JsonObject) counts = update_findings_count(before);
        g_autoptr(JsonObject) old = cases[i].of_0_5 != NULL
                                        ? q_json_parse_object(cases[i].of_0_5, -1, NULL)
                                        : json_object_ref(counts);
        g_autofree char *found = update_findings_new(now, counts, cases[i].in_maintenance);
        g_autofree char *found_then = update_findings_new(now, old, cases[i].in_maintenance);

        g_assert_cmpint(found != NULL, ==, cases[i].is_new);
        g_assert_cmpstr(found_then, ==, found);
    }
}

/* ------------------------------------------------------------------ the command */

static bool
exists(gpointer path)
{
    return g_file_test(path, G_FILE_TEST_EXISTS);
}

static const CommandWatch watch = { "record", exists, (gpointer) "stop" };

static void
test_status(void)
{
    g_autoptr(GError) error = NULL;

    g_assert_true(update_command_run(&watch, "/bin/echo '# output'", 60, NULL));
    g_assert_false(update_command_run(&watch, "exit 7", 60, &error));
    g_assert_cmpstr(error->message, ==, "the update command failed with status 7");
}

static void
test_timeout(void)
{
    g_autoptr(GError) error = NULL;

    g_assert_false(update_command_run(&watch, "flock lock sleep 100", 1, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_TIMEOUT);
    g_assert_true(update_command_run(&watch, "flock -n lock true", 60, NULL));
}

static void
test_stop(void)
{
    static const char stubborn[] =
        "trap '' TERM; setsid flock lock env -i /bin/sh -c ': > stop; sleep 100'";
    g_autoptr(GError) error = NULL;

    g_assert_false(update_command_run(&watch, stubborn, 60, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_unlink("stop");
    g_assert_true(update_command_run(&watch, "flock -n lock true", 60, NULL));
}

static void
test_killed_caller(void)
{
    fflush(stdout);
    pid_t caller = fork();

    g_assert_cmpint(caller, >=, 0);
    if (caller == 0) {
        g_autofree char *command =
            g_strdup_printf("kill -9 %d; sleep 1; : > finished", (int)getpid());

        _exit(update_command_run(&watch, command, 60, NULL));
    }
    int status = 0;
    waitpid(caller, &status, 0);
    g_assert_true(WIFSIGNALED(status));
    g_assert_true(update_command_run(&watch, "rm finished", 60, NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_autofree char *directory = g_dir_make_tmp("update-XXXXXX", NULL);

    g_assert_cmpint(g_chdir(directory), ==, 0);
    g_test_add_func("/update/findings", test_findings);
    g_test_add_func("/update/command/status", test_status);
    g_test_add_func("/update/command/timeout", test_timeout);
    g_test_add_func("/update/command/stop", test_stop);
    g_test_add_func("/update/command/killed-caller", test_killed_caller);
    int status = g_test_run();
    g_unlink("lock");
    g_rmdir(directory);
    return status;
}
