#include "ha/core/model/probe_state.h"

/* A guest with the default probe: a check every 10 s, 3 failures, a grace period of 120 s. */
typedef struct {
    HaProbe *probe;
    HaProbeState state;
    HaGuestState guest;
    int64_t now_ms;
} Fixture;

enum { NEVER = -1, DAY_S = 86400 };

static void
update(Fixture *f)
{
    ha_probe_state_update(&f->state, f->probe, f->guest, f->now_ms);
}

/* Returns: the seconds until the guest is unhealthy, or NEVER within @seconds */
static int
run(Fixture *f, int seconds, HaCheckResult result)
{
    for (int s = 1; s <= seconds; s++) {
        f->now_ms += 1000;
        update(f);
        if (ha_probe_state_begin_check(&f->state, f->probe)) {
            ha_probe_state_end_check(&f->state, f->probe, result);
        }
        if (ha_probe_state_is_unhealthy(&f->state, f->probe)) {
            return s;
        }
    }
    return NEVER;
}

/* It ends with a check that has passed. */
static void
set_up(Fixture *f, gconstpointer data)
{
    *f = (Fixture){ .probe = ha_probe_parse("agent", NULL), .now_ms = 5000 };
    f->state = ha_probe_state_new(f->probe, f->guest, f->now_ms);
    g_assert_cmpint(run(f, 100, HA_CHECK_FAILED), ==, NEVER);
    g_assert_false(f->state.ready);
    g_assert_cmpint(run(f, 1, HA_CHECK_PASSED), ==, NEVER);
    g_assert_true(f->state.ready);
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    ha_probe_free(f->probe);
}

static void
test_hang(Fixture *f, gconstpointer data)
{
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_IGNORED), ==, NEVER);
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, 30);
}

static void
test_crashed_service(Fixture *f, gconstpointer data)
{
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_SERVICE_DOWN), ==, 120);
    f->probe->grace_s = 0;
    f->state = ha_probe_state_new(f->probe, f->guest, f->now_ms);
    run(f, 1, HA_CHECK_PASSED);
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_SERVICE_DOWN), ==, 30);
}

static void
test_reboot(Fixture *f, gconstpointer data)
{
    for (int i = 0; i < 10; i++) {
        g_assert_cmpint(run(f, 90, HA_CHECK_SERVICE_DOWN), ==, NEVER);
        for (int boot = 0; boot < 3; boot++) {
            f->guest.reboots++;
            run(f, 1, HA_CHECK_FAILED);
            f->guest.reboots++; /* by the firmware */
            g_assert_cmpint(run(f, 119, HA_CHECK_FAILED), ==, NEVER);
            g_assert_false(f->state.ready);
        }
        g_assert_cmpint(run(f, 10, HA_CHECK_PASSED), ==, NEVER);
        g_assert_true(f->state.ready);
    }
    f->guest.reboots++;
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, 150);
}

static void
test_boot_loop(Fixture *f, gconstpointer data)
{
    static const int periods_s[] = { 1, 7, 10, 100 };

    for (size_t i = 0; i < G_N_ELEMENTS(periods_s); i++) {
        int seconds = 0;

        g_test_message("a reset every %d s", periods_s[i]);
        f->state = ha_probe_state_new(f->probe, f->guest, f->now_ms);
        do {
            f->guest.reboots++;
            seconds += periods_s[i];
            g_assert_cmpint(seconds, <=, 400);
        } while (run(f, periods_s[i], HA_CHECK_FAILED) == NEVER);
        g_assert_cmpint(seconds, >, 120);
    }
}

static void
test_boot_loop_after_response(Fixture *f, gconstpointer data)
{
    int seconds = 0;

    do {
        f->guest.reboots++;
        g_assert_cmpint(++seconds, <=, 30);
    } while (run(f, 1, HA_CHECK_FAILED) == NEVER);
}

static void
test_reset_by_user(Fixture *f, gconstpointer data)
{
    for (int i = 0; i < 10; i++) {
        f->guest.resets++;
        g_assert_cmpint(run(f, 120, HA_CHECK_FAILED), ==, NEVER);
    }
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, 30);
}

static void
test_pause(Fixture *f, gconstpointer data)
{
    g_assert_cmpint(run(f, 20, HA_CHECK_FAILED), ==, NEVER); /* its storage blocks first */
    f->guest.phase = HA_GUEST_PAUSED;
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, NEVER);
    g_assert_true(f->state.ready);
    f->guest = (HaGuestState){ .resumes = 1 };
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, 150);
}

static void
test_pause_during_boot(Fixture *f, gconstpointer data)
{
    f->guest.reboots++;
    run(f, 50, HA_CHECK_FAILED);
    f->guest = ha_probe_guest_state(f->guest, true);
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, NEVER);
    f->guest.phase = HA_GUEST_RUNNING;
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, 100);
}

/* Replication pauses a VM for a moment in every run. */
static void
test_recurring_pauses(Fixture *f, gconstpointer data)
{
    int minutes = 0;

    do {
        f->guest.resumes++;
        g_assert_cmpint(++minutes, <=, 3);
    } while (run(f, 60, HA_CHECK_FAILED) == NEVER);
}

static void
test_response_before_reset(Fixture *f, gconstpointer data)
{
    f->now_ms += 10000;
    update(f);
    g_assert_true(ha_probe_state_begin_check(&f->state, f->probe));
    f->guest.reboots++;
    update(f);
    ha_probe_state_end_check(&f->state, f->probe, HA_CHECK_PASSED);
    g_assert_cmpint(run(f, 120, HA_CHECK_FAILED), ==, NEVER);
}

static void
test_faults_of_the_guest(Fixture *f, gconstpointer data)
{
    f->guest.phase = HA_GUEST_PAUSED; /* QEMU's event comes before its cause */
    update(f);
    f->guest = ha_probe_guest_state((HaGuestState){ .phase = HA_GUEST_HALTED }, true);
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_FAILED), ==, 30);
    f->guest = (HaGuestState){ .resets = 1 };
    g_assert_cmpint(run(f, 60, HA_CHECK_FAILED), ==, NEVER);
    f->guest.phase = HA_GUEST_PANICKED;
    g_assert_cmpint(run(f, DAY_S, HA_CHECK_PASSED), ==, 1);
}

int
main(int argc, char **argv)
{
    static const struct {
        const char *path;
        void (*test)(Fixture *f, gconstpointer data);
    } tests[] = {
        { "/ha/core/probe-state/hang", test_hang },
        { "/ha/core/probe-state/crashed-service", test_crashed_service },
        { "/ha/core/probe-state/reboot", test_reboot },
        { "/ha/core/probe-state/boot-loop", test_boot_loop },
        { "/ha/core/probe-state/boot-loop-after-response", test_boot_loop_after_response },
        { "/ha/core/probe-state/reset-by-user", test_reset_by_user },
        { "/ha/core/probe-state/pause", test_pause },
        { "/ha/core/probe-state/pause-during-boot", test_pause_during_boot },
        { "/ha/core/probe-state/recurring-pauses", test_recurring_pauses },
        { "/ha/core/probe-state/response-before-reset", test_response_before_reset },
        { "/ha/core/probe-state/faults-of-the-guest", test_faults_of_the_guest },
    };

    g_test_init(&argc, &argv, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(tests); i++) {
        g_test_add(tests[i].path, Fixture, NULL, set_up, tests[i].test, tear_down);
    }
    return g_test_run();
}
