#include <signal.h>
#include "base/error.h"
#include "sys/clock.h"
#include "sys/stop.h"
#include "sys/wait.h"

#define HOUR_MS (3600 * 1000)

static void
test_timeout(void)
{
    g_autoptr(GError) error = NULL;
    int64_t start_ms = q_clock_mono_ms();
    QWait wait = q_wait_begin(20, HOUR_MS);

    g_assert_true(q_wait_pause(&wait, NULL));
    g_assert_cmpint(q_clock_mono_ms() - start_ms, >=, 20);
    g_assert_false(q_wait_pause(&wait, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_TIMEOUT);
}

static void
test_last_check_after_a_stall(void)
{
    QWait wait = q_wait_begin(1, 1);

    g_usleep(5000);
    g_assert_true(q_wait_pause(&wait, NULL));
    g_assert_false(q_wait_pause(&wait, NULL));
}

static void
test_limits(void)
{
    QWait none = q_wait_begin(0, HOUR_MS);
    QWait forever = q_wait_begin(Q_WAIT_FOREVER, 1);

    g_assert_false(q_wait_pause(&none, NULL));
    g_assert_true(q_wait_pause(&forever, NULL));
    g_assert_true(q_wait_pause(&forever, NULL));
}

static void *
cancel_soon(void *cancellable)
{
    g_usleep(10000);
    g_cancellable_cancel(cancellable);
    return NULL;
}

static void
test_cancel(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GCancellable) cancellable = g_cancellable_new();
    GThread *thread = g_thread_new("cancel", cancel_soon, cancellable);
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, HOUR_MS);

    wait.cancellable = cancellable;
    g_assert_false(q_wait_pause(&wait, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_thread_join(thread);
}

static void
test_signal(void)
{
    g_autoptr(GError) error = NULL;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, 1);

    q_stop_hold();
    raise(SIGTERM);
    g_assert_true(q_wait_pause(&wait, NULL));
    wait.stop_on_signal = true;
    g_assert_false(q_wait_pause(&wait, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_true(q_wait_pause(&wait, NULL));
    q_stop_release();
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/wait/timeout", test_timeout);
    g_test_add_func("/wait/last-check-after-a-stall", test_last_check_after_a_stall);
    g_test_add_func("/wait/limits", test_limits);
    g_test_add_func("/wait/cancel", test_cancel);
    g_test_add_func("/wait/signal", test_signal);
    return g_test_run();
}
