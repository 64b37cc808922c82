#include "stats/timeline.h"
#include "base/json.h"

enum {
    MINUTE_S = 60,
    JUMP_S = 60,     /* a smaller one costs at most one sample */
    GAP_MAX_S = 3600 /* a gap up to this long is better than a shift */
};

void
stats_timeline_advance(StatsTimeline *timeline, int64_t now_s, int64_t boot_s)
{
    bool same_boot = timeline->boot_s != 0;
    int64_t expected_s = timeline->last_s + (same_boot ? boot_s - timeline->boot_s : 0);
    int64_t jump_s = now_s - timeline->shift_s - expected_s;

    /* After a reboot, a step forward is the time that the node was off. */
    if (timeline->last_s != 0 && (jump_s < -JUMP_S || (same_boot && jump_s > JUMP_S))) {
        int64_t gap_s = now_s - expected_s;
        int64_t minutes = (gap_s + (gap_s < 0 ? -MINUTE_S : MINUTE_S) / 2) / MINUTE_S;

        timeline->shift_s = gap_s >= -JUMP_S && gap_s <= GAP_MAX_S ? 0 : minutes * MINUTE_S;
    }
    timeline->last_s = now_s - timeline->shift_s;
    timeline->boot_s = boot_s;
}

/* Linux's clocks end in the year 2262. */
static bool
is_time(int64_t seconds)
{
    return seconds > -((int64_t)1 << 36) && seconds < (int64_t)1 << 36;
}

StatsTimeline
stats_timeline_parse(const char *text)
{
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    if (object == NULL) {
        return (StatsTimeline){ 0 };
    }
    StatsTimeline timeline = { .shift_s = q_json_int(object, "shift", 0),
                               .last_s = q_json_int(object, "last", 0),
                               .boot_s = q_json_int(object, "boot", 0) };

    return is_time(timeline.shift_s) && is_time(timeline.last_s) && is_time(timeline.boot_s)
               ? timeline
               : (StatsTimeline){ 0 };
}

char *
stats_timeline_text(const StatsTimeline *timeline)
{
    g_autoptr(JsonObject) object = json_object_new();

    json_object_set_int_member(object, "shift", timeline->shift_s);
    json_object_set_int_member(object, "last", timeline->last_s);
    json_object_set_int_member(object, "boot", timeline->boot_s);
    return q_json_object_text(object, Q_JSON_COMPACT);
}
