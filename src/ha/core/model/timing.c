#include "ha/core/model/timing.h"

enum {
    TOKEN_MAX_MS = 3600000,
    FORGET_MS = 3600000,
    LEAST_SLACK_MS = 1000,
    STEADY_SLACK_MS = 2000,
    CLASSIC_FIRES_MS = 60000,
    CLASSIC_LAPSE_MS = 120000,
    BONUS_FROM_MS = 5000,
    BONUS_MAX_MS = 5000,
    DEVICE_MAX_MS = 60000, /* most watchdog devices can count this far */
};

int64_t
ha_elapsed_ms(HaTime since, HaTime now)
{
    return MAX(now.boot_ms - since.boot_ms, now.raw_ms - since.raw_ms);
}

HaTime
ha_time_after(HaTime since, int64_t ms)
{
    return (HaTime){ since.boot_ms + ms, since.raw_ms + ms };
}

static int
round_up(int value, int step)
{
    return (value + step - 1) / step * step;
}

/* ------------------------------------------------------------------ the inequalities, solved */

/* (2) without its slack: the age of the last heard renewal after one membership change. */
static int
change_ms(const HaTiming *t)
{
    return t->renew_ms + (2 * t->heard_ms) + t->membership_ms + t->reaction_ms;
}

/* (3) */
static int
fires_after_end_ms(const HaTiming *t, int local_end_ms)
{
    return local_end_ms + t->kill_ms + t->feed_check_ms + t->granularity_ms;
}

/* A long tolerance also buys time for the drain (S53), which lengthens W and L. */
static int
drain_bonus_ms(const HaTiming *t, int local_end_ms)
{
    int bonus_ms = (local_end_ms - BONUS_FROM_MS) / 10 / 500 * 500;

    return t->tolerance_ms > 0 ? CLAMP(bonus_ms, 0, BONUS_MAX_MS) : 0;
}

/* (4) */
static int
fires_while_fed_ms(const HaTiming *t)
{
    return t->device_ms + t->granularity_ms + t->renew_ms + t->heard_ms + t->feed_check_ms;
}

/* (1), for L */
static int
least_lapse_ms(const HaTiming *t, int fires_ms)
{
    int64_t needed = ((int64_t)fires_ms * (1000 + t->rate_permille))
                     + (1000 * (int64_t)(t->standstill_ms + t->under_way_ms));

    return (int)((needed + 999 - t->rate_permille) / (1000 - t->rate_permille));
}

/* (1), for W */
static int
latest_fires_ms(const HaTiming *t, int lapse_ms)
{
    int64_t room = ((int64_t)lapse_ms * (1000 - t->rate_permille))
                   - (1000 * (int64_t)(t->standstill_ms + t->under_way_ms));

    return (int)(room / (1000 + t->rate_permille));
}

/* With the f of earlier releases, L is rounded as they did, so that their grants are recognized. */
static int
lapse_for_ms(const HaTiming *t, int fires_ms)
{
    return round_up(least_lapse_ms(t, fires_ms), t->feed_check_ms >= WATCHDOG_FEED_MS ? 500 : 50);
}

int
ha_timing_least_local_end_ms(const HaTiming *timing)
{
    return round_up(change_ms(timing) + LEAST_SLACK_MS, 250);
}

int
ha_timing_device_ms(const HaTiming *timing, int local_end_ms)
{
    int room_ms = local_end_ms + timing->kill_ms - timing->renew_ms - timing->heard_ms;

    return MIN(room_ms / 1000 * 1000, DEVICE_MAX_MS); /* devices count in whole seconds */
}

int
ha_timing_default_token_ms(int nodes)
{
    return 1000 + (nodes > 8 ? (nodes - 8) * 125 / 2 : 0);
}

/* ------------------------------------------------------------------ times of a cluster */

/* F6. A token below our default does not shorten the times. */
static void
set_token(HaTiming *t, int64_t token_ms, int64_t consensus_ms, int sync_timeout_ms)
{
    t->token_ms = (int)CLAMP(token_ms, ha_timing_default_token_ms(t->nodes), TOKEN_MAX_MS);
    consensus_ms = MAX(MIN(consensus_ms, TOKEN_MAX_MS), t->token_ms * 12 / 10);
    t->membership_ms = t->token_ms + (int)consensus_ms + 50 + sync_timeout_ms;
}

/* S38's constants, with the default token. */
static HaTiming
constants(const HaTimingFacts *facts)
{
    HaTiming t = {
        .nodes = facts->nodes > 0 ? facts->nodes : 3,
        .tolerance_ms = facts->tolerance_ms,
        .renew_ms = 500,
        .heard_ms = 100,
        .reaction_ms = 50,
        .kill_ms = 750,
        .feed_check_ms = WATCHDOG_CHECK_MS,
        .under_way_ms = 500,
        .slack_ms = LEAST_SLACK_MS,
        .granularity_ms = facts->granularity_ms >= 0 ? facts->granularity_ms : 1000,
        .standstill_ms = facts->standstill_ms >= 0 ? facts->standstill_ms : 1000,
        .rate_permille = 5,
        .round_ms = 1000,
        .forget_ms = FORGET_MS,
        .crm_idle_rounds = 900,
        .lrm_idle_rounds = 600,
    };

    if (t.nodes > 8) {
        t.heard_ms = t.nodes <= 16 ? 150 : 200;
    }
    set_token(&t, 0, 0, facts->sync_timeout_ms);
    return t;
}

/* Sets the profile's name, its K, and for `classic` the least L. */
static bool
set_profile(HaTiming *t, const char *profile, GError **error)
{
    if (g_str_equal(profile, "fast")) {
        t->profile = "fast";
        t->local_end_ms = ha_timing_least_local_end_ms(t);
    } else if (g_str_equal(profile, "steady")) {
        t->profile = "steady";
        t->local_end_ms = round_up(change_ms(t) + STEADY_SLACK_MS, 250);
    } else if (g_str_equal(profile, "classic")) {
        t->profile = "classic"; /* the times of Proxmox VE */
        t->feed_check_ms = t->tolerance_ms > 0 ? t->feed_check_ms : WATCHDOG_FEED_MS;
        t->local_end_ms = (CLASSIC_FIRES_MS - fires_after_end_ms(t, 0)) / 250 * 250;
        t->lapse_ms = CLASSIC_LAPSE_MS;
    } else {
        return q_set_error(error, Q_ERROR_INVALID,
                           "ha profile '%s': expected fast, steady or classic", profile);
    }
    return true;
}

bool
ha_timing(const char *profile, const HaTimingFacts *facts, HaTiming *timing, GError **error)
{
    static const HaTimingFacts unknown = { .granularity_ms = -1, .standstill_ms = -1 };

    facts = facts != NULL ? facts : &unknown;
    HaTiming t = constants(facts);
    if (!set_profile(&t, profile, error)) {
        return false;
    }
    if (t.tolerance_ms > 0) {
        t.local_end_ms = t.tolerance_ms;
        t.lapse_ms = 0;
    } else if (g_str_equal(profile, "fast") && facts->sync_timeout_ms > 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "HA profile fast cannot be used with a Corosync QDevice, which delays "
                           "each membership change by up to %d s; set 'ha: tolerance' in "
                           "datacenter.cfg, or use the witness",
                           facts->sync_timeout_ms / 1000);
    }
    set_token(&t, facts->token_ms, facts->consensus_ms, facts->sync_timeout_ms);
    t.local_end_ms = MAX(t.local_end_ms, ha_timing_least_local_end_ms(&t));
    t.slack_ms = t.local_end_ms - change_ms(&t);
    t.device_ms = ha_timing_device_ms(&t, t.local_end_ms);
    ha_timing_fit_device(&t, 0, 0);
    if (!ha_timing_check(&t, error)) {
        return false;
    }
    *timing = t;
    return true;
}

void
ha_timing_fit_device(HaTiming *timing, int timeout_ms, int late_ms)
{
    HaTiming *t = timing;

    t->device_ms = timeout_ms > 0 ? timeout_ms : t->device_ms;
    t->granularity_ms = MAX(t->granularity_ms, late_ms);
    t->fires_ms = MAX(fires_after_end_ms(t, t->local_end_ms) + drain_bonus_ms(t, t->local_end_ms),
                      round_up(fires_while_fed_ms(t), 50));
    t->lapse_ms = MAX(t->lapse_ms, lapse_for_ms(t, t->fires_ms));
}

/*
 * A grant records K and L. An L above what K needs was chosen by `classic`, for a late watchdog, or
 * for the f of an earlier release. In the last two cases, W counts as the latest that L covers.
 */
static int
fires_of_grant_ms(const HaTiming *t, const HaLeaseTimes *times)
{
    int usual_ms = fires_after_end_ms(t, times->hold_ms) + drain_bonus_ms(t, times->hold_ms);

    if (times->lapse_ms == CLASSIC_LAPSE_MS) {
        usual_ms += WATCHDOG_FEED_MS - t->feed_check_ms;
    }
    bool is_usual =
        times->lapse_ms == lapse_for_ms(t, usual_ms) || times->lapse_ms == CLASSIC_LAPSE_MS;
    int latest_ms = latest_fires_ms(t, times->lapse_ms);

    return is_usual ? MIN(usual_ms, latest_ms) : latest_ms;
}

void
ha_timing_follow_record(HaTiming *timing, const HaLeaseTimes *times)
{
    timing->local_end_ms = times->hold_ms;
    timing->fires_ms = times->serial > 0 ? times->fires_ms : fires_of_grant_ms(timing, times);
    timing->lapse_ms = times->lapse_ms;
}

bool
ha_timing_check(const HaTiming *t, GError **error)
{
    const char *problem = NULL;

    if (t->lapse_ms < least_lapse_ms(t, t->fires_ms)) {
        problem = "a lease could expire before its node is reset, so a VM could run twice";
    } else if (t->slack_ms < LEAST_SLACK_MS || change_ms(t) + t->slack_ms > t->local_end_ms) {
        problem = "the loss of one node would interrupt the VMs of the others";
    } else if (fires_after_end_ms(t, t->local_end_ms) > t->fires_ms) {
        problem = "a node would be reset before it has stopped its VMs";
    } else if (t->device_ms < 2000 || fires_while_fed_ms(t) > t->fires_ms) {
        problem = "the watchdog would reset a healthy node; its timeout must be at least 2 s";
    } else if (t->membership_ms + 200 >= t->lapse_ms) {
        problem = "leases would expire before the cluster has a new membership";
    }
    return problem == NULL || q_set_error(error, Q_ERROR_INVALID, "unsafe HA times: %s", problem);
}
