#pragma once
#include "cfs/host/host.h"
#include "cfs/host/status.h"

/*
 * Publishes the node condition "cannot-write" while the database or the daemons' records are on a
 * file system that is full, read-only or hung, and keeps the reserve of sys/system_disk.h filled.
 * It is part of quorate-cfsd, whose memory is locked: another daemon may need the failed disk in
 * order to run at all.
 */
typedef struct CfsDiskWatch CfsDiskWatch;

#define CFS_DISK_PROBE_FILE ".disk-probe" /* in each directory that is watched */

CfsDiskWatch *cfs_disk_watch_new(CfsHost *host, CfsStatus *status);

/** cfs_disk_watch_has_failed: the next write to the database would fail or hang too. A full file
 *  system does not count, because the database has a reserve. */
bool cfs_disk_watch_has_failed(const CfsDiskWatch *watch);
void cfs_disk_watch_free(CfsDiskWatch *watch); /* does not wait for the disk; NULL is fine */
