#pragma once
#include "preflight/consequence.h"
#include "storage/core/storage_cfg.h"

/* What a change of replication jobs, backup jobs or storages takes away from each VM. */

typedef struct {
    uint32_t vmid;
    const char *node;
    const char *pool; /* (nullable) */
} PreflightVm;

/** preflight_replicates: a job of @jobs (element-type ReplicationJob) keeps a replica of the VM,
 *  which is on @home, up to date on @target. */
bool preflight_replicates(const GPtrArray *jobs, uint32_t vmid, const char *home,
                          const char *target);

/** preflight_lost_replicas: (transfer container) (element-type utf8): the nodes that @vm is
 *  replicated to by the jobs @before, but not by those @after */
GPtrArray *preflight_lost_replicas(const GPtrArray *before, const GPtrArray *after,
                                   const PreflightVm *vm);

typedef struct {
    const char *jobs_text; /* (nullable): jobs.cfg */
    const StorageConfig *storages;
} PreflightBackups;

/** preflight_compare_backups: @vms: (element-type PreflightVm) */
void preflight_compare_backups(JsonArray *consequences, const PreflightBackups *before,
                               const PreflightBackups *after, const GArray *vms);
