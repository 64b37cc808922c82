#pragma once
#include "cfs/client.h"
#include "replication/core/job.h"

/** job_status_publish: sets the status key REPLICATION_JOBS_KEY.
 *  @jobs: (element-type ReplicationJob): of the VMs on this node */
void job_status_publish(CfsClient *cfs, GPtrArray *jobs);
