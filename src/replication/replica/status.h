#pragma once
#include "cfs/client/client.h"
#include "replication/core/job.h"
#include "replication/replica/inspect.h"

/* The status key REPLICATION_STATUS_KEY: VMID -> row, for each replica on a node. HA reads a row
 * through guest_node_replica(). */
#define REPLICATION_STATUS_KEY "replica"

/* VMID -> position, for the replicated VMs on a node whose disks are usable. A node sets it after
 * the first REPLICATION_STATUS_KEY, also if it is "{}". */
#define REPLICATION_COPIES_KEY "copies"

/** replication_status_publish: both keys of this node. May wait for a storage.
 *  @jobs: (element-type ReplicationJob) */
void replication_status_publish(CfsClient *cfs, GPtrArray *jobs, Inspection *inspection);

/** replication_status_own_position: (transfer full): that @node has published for its VM @vmid; "":
 *  none. NULL: the node has not published its positions. */
char *replication_status_own_position(CfsClient *cfs, const char *node, uint32_t vmid);

/**
 * replication_status_catch_up:
 * @jobs: (element-type ReplicationJob): of VMs on this node
 * @requested: (inout): job ID -> the change for which a run was requested; both g_free()d
 *
 * Requests a run of each job whose target reports that its replica lacks a disk, or predates a
 * rollback or resize: once for each such change, however the change was made.
 */
void replication_status_catch_up(CfsClient *cfs, GPtrArray *jobs, GHashTable *requested);
