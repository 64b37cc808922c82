#pragma once
#include "base/section_config.h"

/* What a faulty line in jobs.cfg means for its job. */

/** backup_job_fault: (transfer full) (nullable): as q_section_fault(). Each run of the job fails.
 */
char *backup_job_fault(const QSection *job);

/** backup_job_doubted_retention: the line that may have been meant to keep backups, and is misspelt
 *  or commented out; 0: none. The job then runs, and prunes nothing. */
int backup_job_doubted_retention(const QSection *job);

/** backup_job_run_options: (transfer full): backup_job_options() for a run.
 *  @error: Q_ERROR_INVALID if @job has a fault */
GHashTable *backup_job_run_options(const QSection *job, GError **error);
