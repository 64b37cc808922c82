#pragma once
#include "replication/replica/copy_list.h"
#include "storage/storage.h"

/* G10: every command that takes copies of replicated VMs away from the cluster checks here. */

typedef struct {
    const char *action; /* for messages: "destroy ZFS pool 'tank'" */
    bool force;
    /* What is removed: the copies that meet all of the following. */
    uint32_t vmid;                                                          /* 0: of any VM */
    const char *node;                                                       /* NULL: on any node */
    bool (*takes)(const char *node, const char *volid, gconstpointer data); /* NULL: any volume */
    gconstpointer data;
    bool spares_own;      /* the caller protects the disks on the VM's node, or they were named */
    bool spares_diverged; /* diverged data stays, and a diverged replica is set aside */
} Removal;

/**
 * removal_check:
 * @warning: (out) (transfer full) (nullable): about forced losses, and last replicas of HA VMs
 *
 * Errors: Q_ERROR_BUSY: a copy has data that no usable copy would keep, and @removal is not forced
 */
[[nodiscard]] bool removal_check(CfsClient *cfs, const Removal *removal, char **warning,
                                 GError **error);

/** removal_check_volume: the same for @volid of VM @vmid on this node. It also refuses a replica
 *  that a job still updates, and even with @force one that is being received. */
[[nodiscard]] bool removal_check_volume(CfsClient *cfs, StorageSet *set, uint32_t vmid,
                                        const char *volid, bool force, char **warning,
                                        GError **error);

/** replica_check_attachable: Errors: Q_ERROR_BUSY: @volid is a replica that a job updates, of
 *  another VM than @vmid */
[[nodiscard]] bool replica_check_attachable(CfsClient *cfs, StorageSet *set, uint32_t vmid,
                                            const char *volid, GError **error);

/* The decisions. @removed and @kept (element-type Copy) divide the result of copy_list_read(). */

/** removal_find_newest: (nullable): a removed copy whose data no usable one of @kept has */
const Copy *removal_find_newest(const DataHistory *history, const GPtrArray *removed,
                                const GPtrArray *kept);
bool removal_takes_last_replica(const GPtrArray *removed, const GPtrArray *kept);
