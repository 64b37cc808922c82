#pragma once
#include "storage/storage.h"

/*
 * The only way to free or rename a volume above the storage layer. Each call resolves the real
 * object (storage/identity.h), checks its owner, and searches the configurations of all VMs and
 * containers in the cluster for it: drives, pending changes, snapshots, unused disks, and the bases
 * of linked clones. The storage layer then refuses what is claimed or open (deletion_gate.h).
 *
 * Not counted as uses: the owner's own `unusedN` entries, an ISO image in a CD-ROM drive, and the
 * configuration of an owner that is being destroyed.
 *
 * Errors, of all functions: Q_ERROR_BUSY names the VM that uses the volume; Q_ERROR_DENIED: the
 * volume belongs to another VM
 */
typedef struct {
    StorageSet *set;
    CfsClient *cfs;   /* (nullable): as for storage_free(); no cluster, so no references */
    uint32_t vmid;    /* the VM on whose behalf this happens; 0: the volume's owner */
    const char *key;  /* (nullable): the drive of @vmid that is about to give up this volume ID */
    bool others_only; /* the references of @vmid do not count: a check before it is destroyed, or
                       * before its changed configuration is written */
    bool keeps_replicas; /* another copy of the same disk takes the name: replicas stay valid */
    bool is_replica;     /* see storage_free_replica() */
    bool takes_back;     /* undoes a reassignment */
} VolumeRelease;

/** volume_release_check: whether all of @volumes (element-type utf8) could be freed or renamed. For
 *  refusing an operation before it changes anything. */
[[nodiscard]] bool volume_release_check(const VolumeRelease *release, GPtrArray *volumes,
                                        GError **error);
[[nodiscard]] bool volume_release_check_one(const VolumeRelease *release, const char *volid,
                                            GError **error);

/** volume_release_check_migration: whether the owners of @volumes (element-type utf8) could leave
 *  this node. Their local disks are then deleted, or become replicas that later runs overwrite. */
[[nodiscard]] bool volume_release_check_migration(StorageSet *set, CfsClient *cfs,
                                                  const GPtrArray *volumes, GError **error);

/** volume_release_free: Errors: also those of storage_free() */
bool volume_release_free(const VolumeRelease *release, const char *volid, GError **error);

/** volume_release_rename: as storage_rename(). Returns: (transfer full): the new volume ID */
char *volume_release_rename(const VolumeRelease *release, const char *volid, uint32_t to,
                            const char *name, GError **error);

/** volume_release_to_base: as storage_make_template(). Returns: (transfer full): the new volume ID
 */
char *volume_release_to_base(const VolumeRelease *release, const char *volid, GError **error);

/** guest_free_volume: volume_release_free() on behalf of VM @vmid. */
bool guest_free_volume(StorageSet *set, CfsClient *cfs, uint32_t vmid, const char *volid,
                       GError **error);
