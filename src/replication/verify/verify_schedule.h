#pragma once
#include <gio/gio.h>
#include "cfs/client/client.h"

/* Starts the verifications of `verify-schedule`, and weekly ones of all other jobs, one at a time
 * on each node. They take none of the slots of replication runs. */
typedef struct {
    GSubprocess *process; /* (nullable): the last one that was started */
    int64_t swept_ms;     /* monotonic: when the records of deleted jobs were last removed */
    int64_t began_s;      /* wall clock: of the first call, or when the clock was set back */
    int64_t minute;       /* in which the weekly ones were last checked */
} VerifySchedule;

/** verify_schedule: call it every second while quorate. @jobs: all of the cluster */
void verify_schedule(VerifySchedule *schedule, CfsClient *cfs, GPtrArray *jobs);
