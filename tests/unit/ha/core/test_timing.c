#include <string.h>
#include "ha/core/fencing/retime.h"
#include "ha/core/fencing/watchdog_lateness.h"

/* The rows of S38's table, as computed from the number of nodes and the device. */
static void
test_table(void)
{
    /* clang-format off */
    static const struct {
        const char *profile; int nodes, g, r;
        int t, m, a, k, w, h, l;
    } rows[] = {
        { "fast",   2,  -1,   -1, 1000, 2250, 100, 4000, 5800, 4000,  7400 },
        { "fast",   8,  -1,   -1, 1000, 2250, 100, 4000, 5800, 4000,  7400 },
        { "steady", 3,  -1,   -1, 1000, 2250, 100, 5000, 6800, 5000,  8400 },
        { "classic", 3, -1,   -1, 1000, 2250, 100, 58000, 60000, 58000, 120000 },
        { "fast",   3,   0,  200, 1000, 2250, 100, 4000, 4800, 4000,  5600 },
        { "fast",  16,  -1,   -1, 1500, 3350, 150, 5250, 7050, 5000,  8650 },
        { "fast",  32,  -1,   -1, 2500, 5550, 200, 7500, 9300, 7000, 10950 },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        HaTimingFacts facts = { rows[i].nodes, rows[i].g, rows[i].r, 0 };
        HaTiming timing;
        g_test_message("%s, %d nodes, g %d", rows[i].profile, rows[i].nodes, rows[i].g);
        g_assert_true(ha_timing(rows[i].profile, &facts, &timing, NULL));
        g_assert_cmpint(timing.token_ms, ==, rows[i].t);
        g_assert_cmpint(timing.membership_ms, ==, rows[i].m);
        g_assert_cmpint(timing.heard_ms, ==, rows[i].a);
        g_assert_cmpint(timing.local_end_ms, ==, rows[i].k);
        g_assert_cmpint(timing.fires_ms, ==, rows[i].w);
        g_assert_cmpint(timing.device_ms, ==, rows[i].h);
        g_assert_cmpint(timing.lapse_ms, ==, rows[i].l);
    }
}

/* Each inequality, broken by one number, is the one that is named. */
static void
test_refused(void)
{
    HaTiming good, bad[5];
    g_assert_true(ha_timing("fast", NULL, &good, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++)
        bad[i] = good;
    bad[0].lapse_ms = 7350;
    bad[1].slack_ms = 900;
    bad[2].local_end_ms = 4250;
    bad[3].device_ms = 5000;
    bad[4].membership_ms = 8000;
    bad[4].local_end_ms = 9750;
    bad[4].fires_ms = 11750;
    bad[4].lapse_ms = 13500;
    bad[4].membership_ms = 8000;
    bad[4].token_ms = 3600;

    static const char *const named[] = { "run twice", "interrupt the VMs", "before it has stopped",
                                         "reset a healthy node" };
    for (int i = 0; i < 4; i++) {
        g_autoptr(GError) error = NULL;
        g_assert_false(ha_timing_check(&bad[i], &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_nonnull(strstr(error->message, named[i]));
    }
    g_assert_true(ha_timing_check(&bad[4], NULL));
    /* (5) alone can only fail where K does not follow M. */
    bad[4].slack_ms = 1000;
    bad[4].membership_ms = 13400;
    g_autoptr(GError) error = NULL;
    g_assert_false(ha_timing_check(&bad[4], &error));
}

static void
test_profiles(void)
{
    HaTiming timing;
    HaTimingFacts coarse = { 3, 2000, -1, 0 }, qdevice = { 3, -1, -1, 30000 };
    g_autoptr(GError) error = NULL;

    g_assert_true(ha_timing("classic", NULL, &timing, NULL));
    g_assert_cmpint(timing.lapse_ms, ==, 120000);
    g_assert_false(ha_timing("quick", NULL, &timing, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_assert_true(ha_timing("fast", &coarse, &timing, NULL));
    g_assert_cmpint(timing.lapse_ms, ==, 8400);
    g_assert_false(ha_timing("fast", &qdevice, &timing, NULL));
}

static void
test_tolerance_and_token(void)
{
    static const struct {
        const char *profile;
        int tolerance_ms, token_ms, k, w, h, l;
    } rows[] = {
        { "fast", 1000, 0, 4000, 5800, 4000, 7400 },
        { "fast", 0, 300, 4000, 5800, 4000, 7400 },
        { "fast", 30000, 0, 30000, 34300, 30000, 36200 },
        { "classic", 10000, 0, 10000, 12300, 10000, 13950 },
        { "fast", 0, 3000, 8500, 10300, 8000, 11950 },
        { "steady", 0, 3000, 8500, 10300, 8000, 11950 },
        { "classic", 0, 3000, 58000, 60000, 58000, 120000 },
        { "classic", 0, 60000, 134000, 136000, 60000, 139000 },
        { "fast", 3600000, 0, 3600000, 3606800, 60000, 3644600 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        HaTimingFacts facts = { 3, -1, -1, 0, rows[i].tolerance_ms, rows[i].token_ms };
        HaTiming timing;

        g_test_message("row %zu", i);
        g_assert_true(ha_timing(rows[i].profile, &facts, &timing, NULL));
        g_assert_cmpint(timing.local_end_ms, ==, rows[i].k);
        g_assert_cmpint(timing.fires_ms, ==, rows[i].w);
        g_assert_cmpint(timing.device_ms, ==, rows[i].h);
        g_assert_cmpint(timing.lapse_ms, ==, rows[i].l);
    }
}

/* Any token and any device give safe times, and a successor derives a safe W from the grant. */
static void
test_any_token_and_device(void)
{
    for (int token_ms = 1; token_ms < G_MAXINT / 2; token_ms += (token_ms / 2) + 1) {
        for (int device_ms = 2000; device_ms <= 60000; device_ms += 1000) {
            HaTimingFacts facts = { 1 + (device_ms / 2000), -1, -1, .token_ms = token_ms };
            HaTiming plain;

            g_assert_true(ha_timing("fast", &facts, &plain, NULL));
            HaTiming fitted = plain;
            ha_timing_fit_device(&fitted, device_ms, device_ms % 7000);
            g_assert_true(ha_timing_check(&fitted, NULL));
            ha_timing_follow_record(
                &plain, &(HaLeaseTimes){ fitted.local_end_ms, .lapse_ms = fitted.lapse_ms });
            g_assert_true(ha_timing_check(&plain, NULL));
        }
    }
}

static void
test_lateness(void)
{
    static const struct {
        WatchdogTraits traits;
        int late_ms, longest_ms;
    } rows[] = {
        { { "iTCO_wdt", -1 }, 4600, 4000 },
        { { "iTCO_wdt", -1, 4000, 3200, true }, 3800, 4000 },
        { { "iTCO_wdt", -1, 4000, -350, true }, 600, 58000 },
        { { "iTCO_wdt", -1, 4000, -350, false }, 4600, 4000 }, /* another kernel */
        { { "iTCO_wdt", 500 }, 500, 8000 },
        { { "IPMI", -1 }, 1000, 4000 },
        { { "IPMI", -1, 4000, 80, true }, 680, 20000 },
        { { "IPMI", 0, 4000, 2000, false }, 2600, 4000 },
        { { "Software Watchdog", -1 }, 1000, 58000 },
        { { WATCHDOG_LAB_DRIVER, -1 }, 1000, 58000 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_test_message("row %zu", i);
        g_assert_cmpint(watchdog_lateness_ms(&rows[i].traits, 4000, NULL), ==, rows[i].late_ms);
        g_assert_cmpint(watchdog_longest_timeout_ms(&rows[i].traits, 58000), ==,
                        rows[i].longest_ms);
    }
}

typedef struct {
    HaRetime retime;
    HaTiming timing, wanted;
    HaLeaseView record;
    int64_t now_ms;
} Holder;

/* One step 500 ms later, whose request is committed at once. @age_ms: of the heard renewal. */
static void
holder_step(Holder *holder, int64_t age_ms)
{
    int64_t now_ms = holder->now_ms += 500;
    HaRetimeInput input = { .now = { now_ms, now_ms },
                            .generation = holder->record.generation,
                            .heard = { now_ms - age_ms, now_ms - age_ms },
                            .record = &holder->record,
                            .wanted = &holder->wanted,
                            .guards = true };
    HaLeaseTimes request;

    if (ha_retime_step(&holder->retime, &holder->timing, &input, &request)) {
        g_assert_cmpuint(request.serial, ==, holder->record.times.serial);
        holder->record.times = request;
        holder->record.times.serial++;
    }
}

/* S61: L grows before K and W, and shrinks one old W after them. */
static void
test_change_while_held(void)
{
    Holder holder = { .record = { HA_LEASE_HELD, .generation = { 1, 1 },
                                  .times = { 4000, 0, 7400 } } };

    g_assert_true(ha_timing("fast", NULL, &holder.timing, NULL));
    g_assert_true(ha_timing("classic", NULL, &holder.wanted, NULL));
    holder_step(&holder, 100);
    g_assert_cmpint(holder.record.times.lapse_ms, ==, 120000);
    holder_step(&holder, 100);
    holder_step(&holder, 600); /* sent before the commit was seen */
    g_assert_cmpint(holder.timing.fires_ms, ==, 5800);
    g_assert_cmpint(ha_retime_device_ms(&holder.timing, &holder.wanted), ==, 4000);
    holder_step(&holder, 100);
    g_assert_cmpint(holder.timing.fires_ms, ==, 60000);
    g_assert_cmpint(ha_retime_device_ms(&holder.timing, &holder.wanted), ==, 58000);

    g_assert_true(ha_timing("fast", NULL, &holder.wanted, NULL));
    g_assert_cmpint(ha_retime_device_ms(&holder.timing, &holder.wanted), ==, 4000);
    for (int i = 0; i < 3; i++) {
        holder_step(&holder, 100);
    }
    g_assert_cmpint(holder.timing.local_end_ms, ==, 4000);
    int64_t shortened_ms = holder.now_ms;
    while (holder.record.times.lapse_ms != 7400 && holder.now_ms < 1000000) {
        holder_step(&holder, 100);
    }
    g_assert_cmpint(holder.now_ms - shortened_ms, ==, 60000);
}

static void
set_feed_check(HaTiming *timing, int check_ms)
{
    timing->feed_check_ms = MAX(timing->feed_check_ms, check_ms);
    ha_timing_fit_device(timing, 0, 0);
}

/* With an f of 250 ms, the times are those of the grants that early releases have stored. */
static void
test_earlier_watchdogd(void)
{
    static const struct {
        int check_ms, w, l;
    } rows[] = { { 250, 6000, 8000 }, { 50, 5800, 7400 } };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        HaTiming timing;

        g_assert_true(ha_timing("fast", NULL, &timing, NULL));
        set_feed_check(&timing, rows[i].check_ms);
        g_assert_true(ha_timing_check(&timing, NULL));
        g_assert_cmpint(timing.local_end_ms, ==, 4000);
        g_assert_cmpint(timing.fires_ms, ==, rows[i].w);
        g_assert_cmpint(timing.lapse_ms, ==, rows[i].l);
    }
}

/* S18: an LRM continues a grant of the other f, which is an upgrade or a downgrade. It must not
 * take the last renewal for later than it was, and it ends with its own times. */
static void
test_adopt_other_release(void)
{
    static const struct {
        const char *granted, *wanted;
        int granted_check_ms, wanted_check_ms;
    } rows[] = {
        { "fast", "fast", 250, 50 },     { "fast", "fast", 50, 250 },
        { "steady", "steady", 250, 50 }, { "steady", "steady", 50, 250 },
        { "classic", "fast", 250, 50 },  { "fast", "classic", 50, 50 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        Holder holder = { .record = { HA_LEASE_HELD, .generation = { 1, 1 } }, .now_ms = 100000 };
        HaTime renewed = { 98000, 98000 }, now = { 100000, 100000 };
        HaTiming granted;

        g_test_message("row %zu", i);
        g_assert_true(ha_timing(rows[i].granted, NULL, &granted, NULL));
        set_feed_check(&granted, rows[i].granted_check_ms);
        g_assert_true(ha_timing(rows[i].wanted, NULL, &holder.wanted, NULL));
        set_feed_check(&holder.wanted, rows[i].wanted_check_ms);
        holder.record.times = (HaLeaseTimes){ granted.local_end_ms, .lapse_ms = granted.lapse_ms };
        holder.timing = holder.wanted;
        HaTime heard = ha_retime_adopt(&holder.retime, &holder.timing, &holder.record,
                                       ha_time_after(renewed, granted.fires_ms), now);
        g_assert_cmpint(heard.boot_ms, <=, renewed.boot_ms);
        g_assert_cmpint(heard.boot_ms, >, renewed.boot_ms - 500);
        for (int step = 0; step < 300; step++) {
            holder_step(&holder, 100);
            g_assert_cmpint((holder.timing.fires_ms * 1005) + (1500 * 1000), <=,
                            holder.record.times.lapse_ms * 995);
        }
        g_assert_cmpint(holder.timing.fires_ms, ==, holder.wanted.fires_ms);
        g_assert_cmpint(holder.record.times.lapse_ms, ==, holder.wanted.lapse_ms);
    }
}

/* S24: elapsed is what the faster clock says. */
static void
test_clocks(void)
{
    HaTime then = { 1000, 5000 }, slewed = { 1500, 6000 };

    g_assert_cmpint(ha_elapsed_ms(then, slewed), ==, 1000);
    g_assert_cmpint(ha_elapsed_ms(slewed, then), ==, -500);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/timing/table", test_table);
    g_test_add_func("/ha/core/timing/refused", test_refused);
    g_test_add_func("/ha/core/timing/profiles", test_profiles);
    g_test_add_func("/ha/core/timing/clocks", test_clocks);
    g_test_add_func("/ha/core/timing/tolerance-and-token", test_tolerance_and_token);
    g_test_add_func("/ha/core/timing/any-token-and-device", test_any_token_and_device);
    g_test_add_func("/ha/core/timing/lateness", test_lateness);
    g_test_add_func("/ha/core/timing/change-while-held", test_change_while_held);
    g_test_add_func("/ha/core/timing/earlier-watchdogd", test_earlier_watchdogd);
    g_test_add_func("/ha/core/timing/adopt-other-release", test_adopt_other_release);
    return g_test_run();
}
