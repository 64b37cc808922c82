#include <glib.h>
#include "sys/progress.h"

static void
test_stall(void)
{
    QProgress progress = q_progress_start(1), patient = q_progress_start(3600 * 1000);

    g_usleep(10000);
    g_assert_false(q_progress_is_stalled(&progress, 1));
    g_usleep(10000);
    g_assert_true(q_progress_is_stalled(&progress, 1));
    g_assert_false(q_progress_is_stalled(&progress, 2));
    g_assert_false(q_progress_is_stalled(&patient, 0));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/progress/stall", test_stall);
    return g_test_run();
}
