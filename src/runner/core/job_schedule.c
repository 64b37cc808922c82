#include "runner/core/job_schedule.h"
#include <glib.h>

JobSchedule
job_schedule_new(int64_t interval_ms, int64_t deadline_ms)
{
    return (JobSchedule){ .interval_ms = interval_ms,
                          .deadline_ms = deadline_ms,
                          .due_ms = interval_ms > 0 ? interval_ms : JOB_NEVER,
                          .began_ms = JOB_NEVER,
                          .retry_ms = JOB_RETRY_FIRST_MS };
}

void
job_schedule_wake(JobSchedule *schedule, int64_t at_ms)
{
    schedule->due_ms = MIN(schedule->due_ms, at_ms);
}

bool
job_schedule_begin(JobSchedule *schedule, int64_t now_ms)
{
    if (schedule->began_ms != JOB_NEVER || now_ms < schedule->due_ms) {
        return false;
    }
    schedule->began_ms = now_ms;
    schedule->due_ms = JOB_NEVER;
    return true;
}

/* Multiples of the interval let the jobs of a daemon wake the CPU together. A slow job pauses for a
 * whole interval instead, so that it does not run all the time. */
static int64_t
next_regular_ms(const JobSchedule *schedule, int64_t now_ms)
{
    int64_t interval_ms = schedule->interval_ms;

    if (interval_ms == 0) {
        return JOB_NEVER;
    }
    bool was_slow = now_ms - schedule->began_ms > interval_ms / 2;
    return now_ms + interval_ms - (was_slow ? 0 : now_ms % interval_ms);
}

void
job_schedule_end(JobSchedule *schedule, JobOutcome outcome, int64_t again_ms, int64_t now_ms)
{
    job_schedule_wake(schedule,
                      again_ms > 0 ? now_ms + again_ms : next_regular_ms(schedule, now_ms));
    if (outcome == JOB_SUCCEEDED) {
        schedule->retry_ms = JOB_RETRY_FIRST_MS;
    } else if (again_ms == 0 && (outcome == JOB_FAILED || schedule->interval_ms == 0)) {
        job_schedule_wake(schedule, now_ms + schedule->retry_ms);
        schedule->retry_ms = MIN(2 * schedule->retry_ms, JOB_RETRY_MAX_MS);
    }
    schedule->began_ms = JOB_NEVER;
}

int64_t
job_schedule_late_ms(const JobSchedule *schedule)
{
    return schedule->began_ms == JOB_NEVER || schedule->deadline_ms == 0
               ? JOB_NEVER
               : schedule->began_ms + schedule->deadline_ms;
}
