#include "storage/restic/core/comparison.h"
#include <inttypes.h>

int64_t
restic_compared_s(const ResticSnapshot *snapshot)
{
    return restic_snapshot_has_tag(snapshot, RESTIC_TAG_COMPARED)
               ? (int64_t)restic_snapshot_number(snapshot, RESTIC_TAG_COMPARED)
               : snapshot->time_s;
}

/* Also if a clock was wrong by that much. */
bool
restic_comparison_is_due(int64_t compared_s, int64_t now_s)
{
    return now_s - compared_s >= RESTIC_COMPARISON_S || compared_s - now_s >= RESTIC_COMPARISON_S;
}

static bool
contains(const ResticPeriod *period, int64_t time_s)
{
    return period->first_s <= time_s && time_s <= period->last_s;
}

static void
add_period(GArray *periods, const char *text)
{
    g_auto(GStrv) ends = g_strsplit(text, "-", 3);
    ResticPeriod period;

    if (g_strv_length(ends) != 2
        || !g_ascii_string_to_signed(ends[0], 10, 0, INT64_MAX, &period.first_s, NULL)
        || !g_ascii_string_to_signed(ends[1], 10, 0, INT64_MAX, &period.last_s, NULL)) {
        return;
    }
    for (guint i = 0; i < periods->len; i++) {
        const ResticPeriod *known = &g_array_index(periods, ResticPeriod, i);

        if (known->first_s == period.first_s && known->last_s == period.last_s) {
            return;
        }
    }
    g_array_append_val(periods, period);
}

GArray *
restic_suspect_periods(const GPtrArray *snapshots)
{
    GArray *periods = g_array_new(FALSE, FALSE, sizeof(ResticPeriod));

    for (guint i = 0; i < snapshots->len; i++) {
        g_autofree char *tag = restic_snapshot_tag(snapshots->pdata[i], RESTIC_TAG_SUSPECT);
        g_auto(GStrv) words = g_strsplit(tag != NULL ? tag : "", " ", -1);

        for (char **word = words; *word != NULL; word++) {
            add_period(periods, *word);
        }
    }
    return periods;
}

bool
restic_periods_contain(const GArray *periods, int64_t time_s)
{
    for (guint i = 0; i < periods->len; i++) {
        if (contains(&g_array_index(periods, ResticPeriod, i), time_s)) {
            return true;
        }
    }
    return false;
}

static bool
contains_any(const ResticPeriod *period, const GPtrArray *snapshots)
{
    for (guint i = 0; i < snapshots->len; i++) {
        if (contains(period, ((const ResticSnapshot *)snapshots->pdata[i])->time_s)) {
            return true;
        }
    }
    return false;
}

void
restic_suspect_tag(ResticSnapshot *snapshot, const GArray *periods, const GPtrArray *snapshots)
{
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < periods->len; i++) {
        const ResticPeriod *period = &g_array_index(periods, ResticPeriod, i);

        if (contains_any(period, snapshots)) {
            g_string_append_printf(text, "%s%" PRId64 "-%" PRId64, text->len > 0 ? " " : "",
                                   period->first_s, period->last_s);
        }
    }
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_SUSPECT, text->len > 0 ? text->str : NULL);
}
