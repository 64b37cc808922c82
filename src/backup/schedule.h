#pragma once
#include "base/section_config.h"
#include "runner/runner.h"

/* Each second, begins the runs of jobs that are due, and starts a task for this node's VMs. */
extern const JobRow backup_schedule_job;
extern const JobRow backup_cleanup_job; /* reports the tasks that have died */

/** backup_schedule_check_idle: Errors: Q_ERROR_BUSY if an online node has a pending VM of the job
 */
[[nodiscard]] bool backup_schedule_check_idle(CfsClient *cfs, const char *id, GError **error);

/** backup_schedule_begin_now: begins a run as if @job were due, from any process.
 *  @run_s: (out): its time. Errors: as backup_schedule_check_idle() */
bool backup_schedule_begin_now(CfsClient *cfs, const QSection *job, int64_t *run_s, GError **error);
