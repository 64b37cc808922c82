#include "backup/core/arrivals.h"
#include <string.h>

bool
arrivals_observe(ArrivalsWatch *watch, int64_t mark, int64_t count, int64_t previous_s,
                 int64_t now_s)
{
    bool is_first = watch->seen_s == 0 || watch->seen_s > now_s; /* or our clock was set back */

    if (!is_first && watch->mark == mark && watch->count == count) {
        return false;
    }
    if (is_first) {
        watch->after_s = 0;
        watch->seen_s = now_s;
    } else if (count >= watch->count) { /* fewer snapshots are the server's retention */
        watch->after_s = MAX(watch->seen_s, previous_s <= now_s ? previous_s : 0);
        watch->seen_s = now_s;
    }
    watch->mark = mark;
    watch->count = count;
    return true;
}

static int64_t
with_margin_s(int64_t period_s)
{
    int64_t counted_s = CLAMP(period_s, 0, ARRIVALS_PERIOD_MAX_S);

    return counted_s + MAX(counted_s / 3, ARRIVALS_QUIET_MIN_S);
}

/* Backups that cron starts have no period, but the last two of a VM show it. */
static int64_t
quiet_time_s(const GArray *backups)
{
    int64_t period_s = 0;

    for (guint i = 0; i < backups->len; i++) {
        const SiteBackup *backup = &g_array_index(backups, SiteBackup, i);
        bool is_last = i + 1 == backups->len || strcmp(backup[1].series, backup->series) != 0;
        bool has_previous = i > 0 && strcmp(backup[-1].series, backup->series) == 0;
        int64_t gap_s = is_last && has_previous ? backup->time_s - backup[-1].time_s : 0;

        period_s = MAX(period_s, backup->period_s);
        period_s = MAX(period_s, gap_s <= with_margin_s(ARRIVALS_PERIOD_MAX_S) ? gap_s : 0);
    }
    return with_margin_s(period_s);
}

ArrivalsVerdict
arrivals_judge(const GArray *backups, const GArray *locks, const ArrivalsWatch *watch,
               int64_t now_s)
{
    ArrivalsVerdict verdict = { .last_s = watch->after_s, .quiet_s = quiet_time_s(backups) };

    for (guint i = 0; i < backups->len; i++) {
        const SiteBackup *backup = &g_array_index(backups, SiteBackup, i);
        int64_t ended_s = MAX(backup->time_s, backup->written_s);

        /* It cannot have arrived after we saw it. */
        verdict.last_s = MAX(verdict.last_s, MIN(ended_s, watch->seen_s));
        verdict.has_bad_dates = verdict.has_bad_dates || ended_s > now_s + ARRIVALS_SKEW_S;
    }
    verdict.allowed_s = verdict.last_s + verdict.quiet_s;
    for (guint i = 0; i < locks->len; i++) {
        int64_t lock_s = g_array_index(locks, int64_t, i);

        if (lock_s <= now_s + ARRIVALS_SKEW_S && lock_s + ARRIVALS_LOCK_S > verdict.allowed_s) {
            verdict.last_s = MIN(lock_s, now_s);
            verdict.allowed_s = lock_s + ARRIVALS_LOCK_S;
            verdict.is_locked = true;
        }
    }
    return verdict;
}
