#pragma once
#include "cfs/client/client.h"
#include "replication/core/job.h"

/* A job follows its VM: the node that has the VM becomes the job's source in replication.cfg. */
typedef struct {
    const char *node; /* this one */
    GArray *here;     /* (element-type uint32_t): its VMs */
} JobSource;

/** job_source_is_outdated: whether a job of a local VM names another source. Logs that job. */
bool job_source_is_outdated(GPtrArray *jobs, const JobSource *local);

/** job_source_take_jobs: corrects those jobs, and reverses one whose target is this node. They
 *  are due at once. */
bool job_source_take_jobs(CfsClient *cfs, GPtrArray *jobs, const JobSource *local, GError **error);

/** replication_turn_jobs: VM @vmid is on this node: its jobs get this node as their source. */
bool replication_turn_jobs(CfsClient *cfs, uint32_t vmid, GError **error);

/** replication_turn_jobs_if_here: for a command that may come before quorate-schedd has noticed
 *  the VM. Does nothing if the VM is on another node, or an import holds the jobs. */
bool replication_turn_jobs_if_here(CfsClient *cfs, uint32_t vmid, GError **error);

/** replication_claim_job: that, with an update of @job, and then replication_check_here(). */
bool replication_claim_job(CfsClient *cfs, ReplicationJob *job, GError **error);
