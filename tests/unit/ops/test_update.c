#include <glib/gstdio.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "ops/update/command.h"
#include "ops/update/core/findings.h"

/* ------------------------------------------------------------------ findings */

#define ROW(check, text, more) "{\"check\":\"" check "\",\"text\":\"" text "\"" more "}"
#define LINK(number) ROW("link-down", "Link " number " of 'n1' is down", "")
#define LOST(node) ROW("recovery", "Lost if '" node "' fails", ",\"vmid\":100")

static void
test_findings(void)
{
    /* clang-format off */
    static const struct {
        const char *before, *now;
        bool in_maintenance, is_new;
    } cases[] = {
        { "[]",              "[" LINK("1") "]",               true,  true },
        { "[" LINK("1") "]", "[" LINK("1") "]",               false, false },
        { "[" LINK("1") "]", "[" LINK("1") "," LINK("2") "]", false, true },
        { "[]",               "[" LOST("n1") "]",             true,  false },
        { "[]",               "[" LOST("n1") "]",             false, true },
        { "[" LOST("n1") "]", "[" LOST("n2") "]",             false, false },
        { "[]", "[" ROW("recovery", "No LRM", ",\"node\":\"n1\"") "]", true,  true },
        { "[]", "[" ROW("version", "Another version", "") "]",         false, false },
        { "[" ROW("storage", "'nas1' is offline", "") "]", "[" ROW("storage", "'nas2' is offline", "") "]", false, true },
        { "[" ROW("root-space", "'n1': 86 %", "") "]",     "[" ROW("root-space", "'n1': 87 %", "") "]",     false, false },
        { "[" ROW("watchdog", "Not tested", "") "]",       "[" ROW("watchdog", "No part in HA", "") "]",    false, true },
        { "[]", "[" ROW("recovery", "VM 100 cannot be recovered: its live restore is not complete", "") "]", false, false },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s, then %s", cases[i].before, cases[i].now);
        g_autoptr(JsonNode) before = q_json_parse(cases[i].before, -1, NULL);
        g_autoptr(JsonNode) now = q_json_parse(cases[i].now, -1, NULL);
        g_autoptr(JsonObject) counts = update_findings_count(q_json_rows(before));
        g_autofree char *found =
            update_findings_new(q_json_rows(now), counts, cases[i].in_maintenance);

        g_assert_cmpint(found != NULL, ==, cases[i].is_new);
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
