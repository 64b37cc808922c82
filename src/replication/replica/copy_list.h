#pragma once
#include "base/data_history.h"
#include "cfs/client/client.h"

/* All copies of a VM's local disks in the cluster, as their nodes have last reported them. */

typedef enum {
    COPY_OWN,      /* the disks on the node that has the VM */
    COPY_REPLICA,  /* also the disks on a node that had the VM earlier */
    COPY_DIVERGED, /* a set of diverged.h */
} CopyKind;

typedef struct {
    CopyKind kind;
    char *node;
    bool online;    /* if not, the other members are the last known values */
    int64_t seen_s; /* when an offline node was last seen; 0: unknown */
    char *name;     /* (nullable): of diverged data */
    char *problem;  /* (nullable): why the VM cannot start from it as it is */
    bool in_sync;   /* the replica has every completed write */
    int64_t time_s; /* of its data; 0: unknown */
    uint64_t size_bytes;
    DataPosition position;
    /* To the VM's own disks; DATA_EQUAL means current. Own disks that have a problem are compared
     * with the newest other copy. */
    DataRelation relation;
} Copy;

/**
 * copy_list_read:
 *
 * Works on any node, also without quorum, and accesses no storage.
 *
 * Errors: Q_ERROR_NOT_FOUND: there is no such VM
 * Returns: (transfer full) (element-type Copy): the own disks first, then the others by node
 */
GPtrArray *copy_list_read(CfsClient *cfs, uint32_t vmid, GError **error);

/** copy_list_relate: sets the relation of each of @copies, of which the first is COPY_OWN. */
void copy_list_relate(GPtrArray *copies, const DataHistory *history);

/** copy_is_usable: own disks or a complete replica, on an online node and without a problem. */
bool copy_is_usable(const Copy *copy);

const char *copy_kind_name(CopyKind kind);     /* "disks", "replica", "set-aside" */
const char *copy_state_name(const Copy *copy); /* "current", "older", "newer", … */
