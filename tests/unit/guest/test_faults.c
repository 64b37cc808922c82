#include <signal.h>
#include <sys/wait.h>
#include "guest/node/crash.h"
#include "guest/node/paused.h"

static void
assert_cause(int status, bool oom, const char *output, const char *pattern)
{
    g_autofree char *cause = guest_crash_cause(status, oom, output);

    if (!g_pattern_match_simple(pattern, cause)) {
        g_test_fail_printf("'%s' does not match '%s'", cause, pattern);
    }
}

static void
test_crash_cause(void)
{
    assert_cause(W_EXITCODE(0, SIGKILL), true, "old", "*OOM killer killed it");
    assert_cause(-1, true, NULL, "*OOM killer*");
    assert_cause(-1, false, NULL, "it crashed or was killed");
    assert_cause(W_EXITCODE(0, SIGKILL), false, "old", "*signal 9 (*)");
    assert_cause(W_EXITCODE(0, SIGSEGV), true, NULL, "*signal 11*");
    assert_cause(W_EXITCODE(1, 0), false, "no disk", "*status 1; its last output: no disk");
}

static void
test_pauses(void)
{
    g_autoptr(GPtrArray) none = guest_pauses_parse("{");
    g_autoptr(GPtrArray) pauses =
        guest_pauses_parse("{\"guests\": {\"100\": \"io-error\", \"101\": \"paused\"}}");

    g_assert_cmpuint(none->len, ==, 0);
    g_assert_true(guest_pauses_find(pauses, 100)->is_fault);
    g_assert_false(guest_pauses_find(pauses, 101)->is_fault);
    g_assert_null(guest_pauses_find(pauses, 102));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/faults/crash-cause", test_crash_cause);
    g_test_add_func("/guest/faults/pauses", test_pauses);
    return g_test_run();
}
