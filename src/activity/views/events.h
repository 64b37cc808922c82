#pragma once
#include "activity/views/records.h"

typedef struct {
    uint32_t vmid;    /* 0: all. The revisions are not filtered by it. */
    const char *node; /* (nullable): what happened on it, or to it */
    int64_t until_s;  /* 0: no end */
    int64_t limit;    /* of the newest; 0: all */
} ActivityFilter;

/**
 * activity_events:
 *
 * Merges the records by time. Within one second, causes come first: HA's decisions, tasks, changes,
 * then findings, and those of one record keep their order. A task has the time of its start, and is
 * also listed if only its end is in the period.
 *
 * Returns: (transfer full): {since, events, omitted, gaps}; the route's columns describe them
 */
JsonObject *activity_events(const ActivityRecords *records, const ActivityFilter *filter);
