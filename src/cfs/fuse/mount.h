#pragma once
#include "cfs/host/history.h"
#include "cfs/host/host.h"
#include "cfs/host/virtual.h"

/*
 * /etc/pve: FUSE's low-level interface in the main loop. Reads are answered from the visible tree;
 * changes when the core has answered, so that nothing waits and nothing needs a lock. The kernel
 * keeps no name, and attributes of folders only, which it is told to forget when they change: what
 * is visible here is seen at once.
 */
typedef struct CfsMount CfsMount;

typedef struct {
    const char *path;
    CfsHost *host;
    CfsVirtual *virtual;
    CfsHistory *history; /* submits the updates, to record their authors */
    bool corosync;       /* Corosync may be run to test a new corosync.conf */
} CfsMountSetup;

/** cfs_mount_new: unmounts what a dead predecessor left, then mounts. Serves from the main loop. */
CfsMount *cfs_mount_new(const CfsMountSetup *setup, GError **error);
void cfs_mount_free(CfsMount *mount); /* unmounts; NULL is fine */

/** cfs_mount_visible: the visible tree moved on. @mount: NULL is fine, here and below */
void cfs_mount_visible(CfsMount *mount, const ReplicaEffect *effect);
void cfs_mount_quorum(CfsMount *mount); /* write bits came or went */
