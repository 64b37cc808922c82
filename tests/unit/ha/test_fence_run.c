#include "ha/fence_run.h"
#include <glib/gstdio.h>
#include <string.h>
#include "sys/clock.h"

/* Real child processes, by the agents' convention: a script that reads its options as lines and
 * keeps the state of each outlet in a file. */
static const char agent[] = "#!/bin/sh\n"
                            "while IFS== read -r key value; do eval \"$key=\\$value\"; done\n"
                            "echo \"$action $plug\" >> \"$dir/log\"\n"
                            "[ \"$password\" = right ] || { echo 'wrong password' >&2; exit 1; }\n"
                            "case \"$mode$action\" in\n"
                            "hang*) sleep 60 ;;\n"
                            "loud*) head -c 200000 /dev/zero | tr '\\0' x >&2\n"
                            "  printf '\\nlast words\\n' >&2; exit 1 ;;\n"
                            "cachedoff) exit 0 ;;\n" /* says it obeyed, and did not */
                            "*off) sleep 0.2; rm -f \"$dir/on-$plug\"; exit 0 ;;\n"
                            "*on) touch \"$dir/on-$plug\"; exit 0 ;;\n"
                            "*status) [ -e \"$dir/on-$plug\" ] || exit 2 ;;\n"
                            "esac\n";

typedef struct {
    char *dir;
    char *path; /* before */
} Bench;

static void
set_up(Bench *bench, gconstpointer data)
{
    bench->dir = g_dir_make_tmp("fence-XXXXXX", NULL);
    g_autofree char *program = g_build_filename(bench->dir, "fence_test", NULL);
    bench->path = g_strdup(g_getenv("PATH"));
    g_autofree char *path = g_strdup_printf("%s:%s", bench->dir, bench->path);

    g_assert_true(g_file_set_contents(program, agent, -1, NULL));
    g_assert_cmpint(g_chmod(program, 0755), ==, 0);
    g_setenv("PATH", path, TRUE);
}

static void
tear_down(Bench *bench, gconstpointer data)
{
    const char *argv[] = { "rm", "-rf", bench->dir, NULL };

    g_setenv("PATH", bench->path, TRUE);
    g_spawn_sync(NULL, (char **)argv, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL, NULL, NULL,
                 NULL);
    g_free(bench->dir);
    g_free(bench->path);
}

/* @text: a fence.cfg in which DIR stands for the folder */
static FenceRun *
run_of(Bench *bench, const char *text, bool off, int64_t budget_ms, const FenceRunCalls *calls)
{
    g_auto(GStrv) parts = g_strsplit(text, "DIR", -1);
    g_autofree char *whole = g_strjoinv(bench->dir, parts);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(whole);
    g_autoptr(GPtrArray) tries = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);

    g_assert_cmpuint(ha_fence_problems(config)->len, ==, 0);
    for (guint i = 0; ha_fence_device(config, "n", i) != NULL; i++)
        g_ptr_array_add(tries, ha_fence_outlets(config, "n", i));
    return fence_run_new(tries, off, budget_ms, calls);
}

static bool
is_on(Bench *bench, const char *plug)
{
    g_autofree char *path = g_strdup_printf("%s/on-%s", bench->dir, plug);

    return g_file_test(path, G_FILE_TEST_EXISTS);
}

static void
switch_on(Bench *bench, const char *text)
{
    g_autoptr(FenceRun) run = run_of(bench, text, false, 5000, NULL);

    g_assert_true(fence_run_wait(run, NULL));
}

#define TWO                                                                                        \
    "device d:1 fence_test dir=DIR password=right\ndevice d:2 fence_test dir=DIR "                 \
    "password=right\nconnect d:1 node=n plug=1\nconnect d:2 node=n plug=2\n"

static void
test_two_outlets(Bench *bench, gconstpointer data)
{
    switch_on(bench, TWO);
    g_assert_true(is_on(bench, "1") && is_on(bench, "2"));
    int64_t begun_ms = q_clock_mono_ms();
    g_autoptr(FenceRun) run = run_of(bench, TWO, true, 20000, NULL);
    g_assert_true(fence_run_wait(run, NULL));
    g_assert_false(is_on(bench, "1") || is_on(bench, "2"));

    /* Both were asked before either was looked at. */
    g_autofree char *log = g_build_filename(bench->dir, "log", NULL);
    g_autofree char *text = NULL;
    g_assert_true(g_file_get_contents(log, &text, NULL, NULL));
    const char *status = strstr(strstr(text, "off "), "status ");
    g_assert_true(status > strstr(text, "off 1") && status > strstr(text, "off 2"));
    g_test_message("two outlets: %d ms", (int)(q_clock_mono_ms() - begun_ms));
}

/* What fails, and what a person is told of it. */
static const struct {
    const char *name, *config, *why;
} failures[] = {
    { "wrong password", "device d fence_test dir=DIR password=wrong\nconnect d node=n plug=1\n",
      "*'off' failed with status 1: wrong password*" },
    { "obeys in words alone",
      "device d fence_test dir=DIR password=right mode=cached\nconnect d node=n plug=1\n",
      "*accepted the command, but its status is on*" },
    { "hangs", "device d fence_test dir=DIR password=right mode=hang\nconnect d node=n plug=1\n",
      "*'off' did not respond in time*" },
    { "talks much",
      "device d fence_test dir=DIR password=right mode=loud\nconnect d node=n plug=1\n",
      "*'off' failed with status 1: last words*" },
    { "not installed", "device d fence_missing dir=DIR\nconnect d node=n plug=1\n",
      "*fence_missing*" },
    { "one of two power supplies",
      "device d:1 fence_test dir=DIR password=right\ndevice d:2 fence_test dir=DIR password=right "
      "mode=cached\nconnect d:1 node=n plug=2\nconnect d:2 node=n plug=1\n",
      "d:2 (fence_test): accepted the command, but its status is on" },
};

static void
test_failures(Bench *bench, gconstpointer data)
{
    switch_on(bench, TWO);
    for (size_t i = 0; i < G_N_ELEMENTS(failures); i++) {
        g_test_message("%s", failures[i].name);
        g_autoptr(GError) error = NULL;
        g_autoptr(FenceRun) run = run_of(bench, failures[i].config, true, 3000, NULL);
        g_assert_false(fence_run_wait(run, &error));
        g_assert_true(g_pattern_match_simple(failures[i].why, error->message));
        g_assert_null(strstr(error->message, "right"));
    }
    g_assert_true(is_on(bench, "1"));
}

/* By priority: the second one does what the first cannot. */
static void
test_second_device(Bench *bench, gconstpointer data)
{
    static const char config[] = "device a fence_test dir=DIR password=right mode=hang\ndevice b "
                                 "fence_test dir=DIR password=right\nconnect a node=n "
                                 "plug=1\nconnect b node=n plug=1\n";

    switch_on(bench, TWO);
    g_autoptr(FenceRun) run = run_of(bench, config, true, 8000, NULL);
    g_assert_true(fence_run_wait(run, NULL));
    g_assert_nonnull(strstr(fence_run_why(run), "a:1 (fence_test): 'off' did not respond"));
    g_assert_false(is_on(bench, "1"));
}

static bool
not_any_more(gpointer data, GError **error)
{
    return q_set_error(error, Q_ERROR_CONFLICT, "the node is a member again");
}

/* S36: nothing is asked of an agent when the last look forbids it. */
static void
test_called_off(Bench *bench, gconstpointer data)
{
    const FenceRunCalls calls = { not_any_more, NULL, NULL };
    g_autoptr(GError) error = NULL;

    switch_on(bench, TWO);
    g_autoptr(FenceRun) run = run_of(bench, TWO, true, 5000, &calls);
    g_assert_false(fence_run_wait(run, &error));
    g_assert_cmpstr(error->message, ==, "the node is a member again");
    g_assert_true(is_on(bench, "1") && is_on(bench, "2"));
}

/* A run that is dropped leaves nobody who could act later. */
static void
test_dropped(Bench *bench, gconstpointer data)
{
    switch_on(bench, TWO);
    FenceRun *run = run_of(bench, TWO, true, 5000, NULL);
    g_main_context_iteration(NULL, FALSE);
    fence_run_free(run);
    g_usleep(500000);
    g_assert_true(is_on(bench, "1") && is_on(bench, "2"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, func) g_test_add("/ha/fence-run/" name, Bench, NULL, set_up, func, tear_down)
    ADD("two-outlets", test_two_outlets);
    ADD("failures", test_failures);
    ADD("second-device", test_second_device);
    ADD("called-off", test_called_off);
    ADD("dropped", test_dropped);
    return g_test_run();
}
