#pragma once
#include "cfs/host/disk_watch.h"

/*
 * Renews the status key that shows what this cfsd could contribute to a failover: whether its
 * database takes writes, how long a commit takes, and how the witness responds
 * (ha/core/model/readiness.h).
 */
typedef struct CfsVitals CfsVitals;

CfsVitals *cfs_vitals_new(CfsHost *host, CfsStatus *status, const CfsDiskWatch *disk);
void cfs_vitals_free(CfsVitals *vitals); /* does not wait for the disk; NULL is fine */

/** cfs_vitals_slow_disks: (nullable): borrowed: node -> whole seconds of a commit, for the members
 *  that need one or more. @vitals: (nullable) */
JsonObject *cfs_vitals_slow_disks(const CfsVitals *vitals);
