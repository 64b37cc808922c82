#include <glib.h>
#include "stats/timeline.h"

enum { START_S = 1800000000, HOUR_S = 3600, YEAR_S = 365 * 24 * HOUR_S };

static void
test_jumps(void)
{
    /* One row a minute. */
    static const struct {
        int error_s, shift_s;
    } steps[] = {
        { 0, 0 },
        { 20, 0 },
        { YEAR_S, YEAR_S },
        { YEAR_S, YEAR_S },
        { 0, 0 },
        { -2 * HOUR_S, -2 * HOUR_S },
        { -2 * HOUR_S, -2 * HOUR_S },
        { 600, 0 },
        { 0, -600 },
    };
    StatsTimeline timeline = stats_timeline_parse(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        int64_t boot_s = 60 * ((int64_t)i + 1);
        int64_t last_s = timeline.last_s;

        g_test_message("step %zu", i);
        stats_timeline_advance(&timeline, START_S + boot_s + steps[i].error_s, boot_s);
        g_assert_cmpint(timeline.shift_s, ==, steps[i].shift_s);
        g_assert_cmpint(timeline.last_s, >=, last_s);
        g_autofree char *text = stats_timeline_text(&timeline);
        timeline = stats_timeline_parse(text);
    }
}

static void
test_reboot(void)
{
    StatsTimeline later = { .last_s = START_S };
    StatsTimeline earlier = later;

    stats_timeline_advance(&later, START_S + (48 * HOUR_S), 30);
    g_assert_cmpint(later.shift_s, ==, 0);

    /* The hardware clock is behind, until NTP steps the system clock. */
    stats_timeline_advance(&earlier, START_S - YEAR_S, 30);
    g_assert_cmpint(earlier.last_s, ==, START_S);
    stats_timeline_advance(&earlier, START_S + 300, 90);
    g_assert_cmpint(earlier.shift_s, ==, 0);
}

static void
test_damaged(void)
{
    const char *texts[] = { "{\"shift\":0,\"last\":-9223372036854775807,\"boot\":5}",
                            "{\"shift\":9223372036854775807,\"last\":1,\"boot\":5}",
                            "{\"shift\":0,\"last\":1,\"boot\":-9223372036854775807}" };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        StatsTimeline timeline = stats_timeline_parse(texts[i]);

        stats_timeline_advance(&timeline, START_S, 30);
        g_assert_cmpint(timeline.shift_s, ==, 0);
        g_assert_cmpint(timeline.last_s, ==, START_S);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/timeline/jumps", test_jumps);
    g_test_add_func("/timeline/reboot", test_reboot);
    g_test_add_func("/timeline/damaged", test_damaged);
    return g_test_run();
}
