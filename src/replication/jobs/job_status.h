#pragma once
#include "cfs/client/client.h"
#include "replication/core/job.h"

/* The state of replication jobs, for the API, the status key and the monitor (core/job_health.h).
 */

/* Reads what several jobs share only once. Use it for one response. */
typedef struct JobStatusReader JobStatusReader;

JobStatusReader *job_status_reader_new(CfsClient *cfs, GError **error);
void job_status_reader_free(JobStatusReader *reader);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(JobStatusReader, job_status_reader_free)

/** job_status_put: sets "state" and "replica-problem" in @row, and for a synchronous job "sync",
 *  "in-sync", "sync-since" and "sync-reason". Works on any node.
 *  @state: of the job on the VM's node */
void job_status_put(JobStatusReader *reader, const ReplicationJob *job,
                    const ReplicationState *state, JsonObject *row);

/** job_status_publish: sets the status key REPLICATION_JOBS_KEY.
 *  @jobs: (element-type ReplicationJob): of the VMs on this node */
void job_status_publish(CfsClient *cfs, GPtrArray *jobs);
