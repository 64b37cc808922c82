#pragma once
#include <stdint.h>

/* When one background job runs. Times are milliseconds since the start of its runner. */

constexpr int64_t JOB_NEVER = INT64_MAX;
constexpr int64_t JOB_RETRY_FIRST_MS = 250;
constexpr int64_t JOB_RETRY_MAX_MS = 30000;

typedef enum : uint8_t {
    JOB_SUCCEEDED,
    JOB_FAILED,
    JOB_SKIPPED, /* it lacked quorate-cfsd or quorum */
} JobOutcome;

typedef struct {
    int64_t interval_ms, deadline_ms; /* 0: none */
    int64_t due_ms;
    int64_t began_ms; /* JOB_NEVER unless it is running */
    int64_t retry_ms; /* the pause after its next failure */
} JobSchedule;

/** job_schedule_new: the job is first due after its interval. */
JobSchedule job_schedule_new(int64_t interval_ms, int64_t deadline_ms);

/** job_schedule_wake: it is due at @at_ms at the latest. A run in progress does not count. */
void job_schedule_wake(JobSchedule *schedule, int64_t at_ms);

/** job_schedule_begin: Returns: whether a run has begun; false if it is running or not due */
[[nodiscard]] bool job_schedule_begin(JobSchedule *schedule, int64_t now_ms);

/** job_schedule_end: @again_ms: the pause that the job has asked for, or 0 */
void job_schedule_end(JobSchedule *schedule, JobOutcome outcome, int64_t again_ms, int64_t now_ms);

/** job_schedule_late_ms: when the run in progress misses its deadline, or JOB_NEVER */
int64_t job_schedule_late_ms(const JobSchedule *schedule);
