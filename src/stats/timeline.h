#pragma once
#include <stdint.h>

/*
 * The time axis of the statistics files. An RRD file refuses samples older than its last one, and a
 * sample far in the future erases its history. So when cluster time jumps, the files continue where
 * they were, and the difference is added again when they are read.
 */
typedef struct {
    int64_t shift_s; /* cluster time minus file time; whole minutes */
    int64_t last_s;  /* file time of the last samples; 0: none */
    int64_t boot_s;  /* CLOCK_BOOTTIME of the last samples; 0: in an earlier boot */
} StatsTimeline;

/** stats_timeline_advance: @now_s: cluster time. @boot_s: CLOCK_BOOTTIME */
void stats_timeline_advance(StatsTimeline *timeline, int64_t now_s, int64_t boot_s);

/** stats_timeline_parse: @text: (nullable). Damaged text is a timeline without a shift. */
StatsTimeline stats_timeline_parse(const char *text);
char *stats_timeline_text(const StatsTimeline *timeline); /* (transfer full) */
