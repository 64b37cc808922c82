#pragma once
#include "base/section_config.h"
#include "cfs/client/client.h"

/*
 * quorate-schedd's part of backups. Each second it begins the runs of jobs that are due, starts a
 * task for the pending VMs of this node, and cleans up after workers that have died.
 */
void backup_schedule_start(const char *program); /* runs as long as the process */

/** backup_schedule_check_idle: Errors: Q_ERROR_BUSY if an online node has a pending VM of the job
 */
[[nodiscard]] bool backup_schedule_check_idle(CfsClient *cfs, const char *id, GError **error);

/** backup_schedule_begin_now: begins a run as if @job were due, from any process.
 *  @run_s: (out): its time. Errors: as backup_schedule_check_idle() */
bool backup_schedule_begin_now(CfsClient *cfs, const QSection *job, int64_t *run_s, GError **error);
