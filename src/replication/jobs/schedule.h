#pragma once
#include "replication/replica/status.h"
#include "runner/runner.h"

/*
 * Runs the jobs of the guests on this node when they are due, each as a process of its own
 * (`pvesr run`), turns jobs round whose guest has moved, removes copies that nobody wants any more,
 * and tells the cluster which copies are here (status key "replica": {VMID: {time, job}}, or
 * {VMID: {why}} if nothing can start from it) and how its jobs are doing (status key "replication":
 * [{id, guest, source, target, state, last_sync, last_try, fail_count, error}, …]).
 */
#define REPLICATION_JOBS_KEY "replication"
/* For metrics: {JOB: [duration of the last run in ms, Unix time of the next or 0]} */
#define REPLICATION_TIMES_KEY "replication-times"

/** replication_due_jobs: (transfer full) (element-type ReplicationJob): those of this node's guests
 *  that are due now, who waits longest first. */
GPtrArray *replication_due_jobs(CfsClient *cfs, GError **error);

typedef struct ReplicationSchedule ReplicationSchedule;

ReplicationSchedule *replication_schedule_new(Runner *runner);
