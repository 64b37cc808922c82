#include <glib.h>
#include "notify/core/planned_work.h"

constexpr int64_t NOW_S = 1000000;

#define AGO(seconds) (NOW_S - (seconds))

static void
test_decide(void)
{
    /* clang-format off */
    static const struct {
        const char *name;
        PlannedWork work;
        PlannedFacts facts;
    } cases[] = {
        { "a healthy node",           PLANNED_NONE,        { .is_online = true, .reported_s = AGO(5) } },
        { "a power cut",              PLANNED_NONE,        { .left_s = AGO(1), .reported_s = AGO(5) } },
        { "it goes down",             PLANNED_SHUTDOWN,    { .is_online = true, .goes_down = true, .reported_s = AGO(5) } },
        { "it reboots",               PLANNED_SHUTDOWN,    { .left_s = AGO(590), .goes_down = true, .reported_s = AGO(599) } },
        { "it does not come back",    PLANNED_NONE,        { .left_s = AGO(590), .goes_down = true, .reported_s = AGO(600) } },
        { "the observer is newer",    PLANNED_SHUTDOWN,    { .goes_down = true, .reported_s = AGO(100) } },
        { "the clock was set back",   PLANNED_NONE,        { .goes_down = true, .reported_s = AGO(-3600) } },
        { "it has booted",            PLANNED_START,       { .is_online = true, .is_starting = true } },
        { "and fails at once",        PLANNED_NONE,        { .left_s = AGO(1), .is_starting = true } },
        { "maintenance",              PLANNED_MAINTENANCE, { .is_online = true, .is_in_maintenance = true, .reported_s = AGO(3599) } },
        { "a forgotten maintenance",  PLANNED_NONE,        { .is_online = true, .is_in_maintenance = true, .reported_s = AGO(3600) } },
        { "off in maintenance",       PLANNED_MAINTENANCE, { .left_s = AGO(599), .is_in_maintenance = true, .reported_s = AGO(900) } },
        { "with running VMs",         PLANNED_NONE,        { .left_s = AGO(1), .has_runs = true, .is_in_maintenance = true, .reported_s = AGO(900) } },
        { "with them in an update",   PLANNED_NONE,        { .left_s = AGO(1), .has_runs = true, .update_began_s = AGO(70), .update_timeout_s = 7200 } },
        { "for too long",             PLANNED_NONE,        { .left_s = AGO(600), .is_in_maintenance = true, .reported_s = AGO(900) } },
        { "since an unknown time",    PLANNED_NONE,        { .is_in_maintenance = true, .reported_s = AGO(900) } },
        { "a long update",            PLANNED_UPDATE,      { .is_online = true, .update_began_s = AGO(20000), .update_timeout_s = 7200, .reported_s = AGO(7000) } },
        { "a stuck update",           PLANNED_NONE,        { .is_online = true, .update_began_s = AGO(20000), .update_timeout_s = 7200, .reported_s = AGO(7800) } },
        { "lost in an update",        PLANNED_NONE,        { .left_s = AGO(600), .update_began_s = AGO(700), .update_timeout_s = 7200 } },
        { "a cluster shutdown",       PLANNED_CLUSTER_SHUTDOWN, { .left_s = AGO(30), .shutdown_deadline_s = AGO(-100), .observer_began_s = AGO(90000) } },
        { "one node stays on",        PLANNED_NONE,             { .is_online = true, .shutdown_deadline_s = AGO(600), .observer_began_s = AGO(90000) } },
        { "the startup a day later",  PLANNED_CLUSTER_SHUTDOWN, { .shutdown_deadline_s = AGO(86400), .observer_began_s = AGO(599) } },
        { "a node misses it",         PLANNED_NONE,             { .shutdown_deadline_s = AGO(86400), .observer_began_s = AGO(600) } },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        PlannedFacts facts = cases[i].facts;

        g_test_message("%s", cases[i].name);
        facts.now_s = NOW_S;
        g_assert_cmpint(planned_work_decide(&facts), ==, cases[i].work);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/notify/planned-work/decide", test_decide);
    return g_test_run();
}
