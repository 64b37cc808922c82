#pragma once
#include "cfs/client/client.h"
#include "replication/core/job.h"

/** replication_report_failure: submits a `replication` notification if @job's last run has failed
 *  and is one that is reported: the first three in a row, then ever fewer. It is withheld while
 *  the source or the target has planned work (notify/planned_work.h). */
void replication_report_failure(const ReplicationJob *job);

/** replication_report_withheld: once that work has ended, reports the failure if the target is
 *  offline. Otherwise it makes the job due, and the next failure is reported. */
void replication_report_withheld(CfsClient *cfs, const ReplicationJob *job, bool is_target_online);

/** replication_report_verification: notifies that the replica @differs, or cannot be verified. */
void replication_report_verification(const ReplicationJob *job, bool differs, const char *detail);

/** replication_report_damage: @remedy: verification_remedy() */
void replication_report_damage(const ReplicationJob *job, const char *summary, const char *remedy);
