#pragma once
#include "api/method.h"
#include "storage/disk_pool.h"
#include "storage/storage.h"

/* The VMs and storages that use a disk or a pool of this node, according to the configuration. */

/* Errors: Q_ERROR_BUSY, which names the VM or storage. */
[[nodiscard]] bool disk_users_check_disk(ApiCall *call, const Disk *disk, GError **error);
/** disk_users_check_pool: @force: ignores replicas, and the local disks of stopped VMs */
[[nodiscard]] bool disk_users_check_pool(ApiCall *call, const DiskPool *pool, bool force,
                                         GError **error);

/** disk_users_may_serve: whether the pool on @disk has the name that a storage of @node uses. */
[[nodiscard]] bool disk_users_may_serve(ApiCall *call, const Disk *disk, const char *node);
/** disk_users_is_shared: whether a shared storage is on @pool. */
bool disk_users_is_shared(ApiCall *call, const DiskPool *pool);

/** disk_users_check_lun: for VMs of any node that have @disk as a volume of an iSCSI storage.
 *  @force: ignores targets that cannot be asked */
[[nodiscard]] bool disk_users_check_lun(ApiCall *call, const Disk *disk, bool force,
                                        GError **error);

/** disk_users_check_wipe: for replicas on a storage that this node was taken out of. */
[[nodiscard]] bool disk_users_check_wipe(ApiCall *call, const Disk *disk, bool force,
                                         GError **error);

/** disk_users_check_id: whether the name of @pool is free in @set, or a storage for such a pool. */
[[nodiscard]] bool disk_users_check_id(StorageSet *set, const DiskPool *pool, GError **error);
/** disk_users_check_storage: whether the caller can add a storage for @pool, or this node to it. */
[[nodiscard]] bool disk_users_check_storage(ApiCall *call, const DiskPool *pool, GError **error);
bool disk_users_add_storage(ApiCall *call, const DiskPool *pool, GError **error);

/** disk_users_remove_storages: takes this node out of the storages on @pool. A storage without the
 *  option `nodes` stays, since other nodes may have a pool of that name. */
bool disk_users_remove_storages(ApiCall *call, const DiskPool *pool, GError **error);

/** disk_users_adopt: the storage of the new @pool, if it has one, accepts it as its medium. */
bool disk_users_adopt(ApiCall *call, const DiskPool *pool, GError **error);
