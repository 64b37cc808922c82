#pragma once
#include "guest/config/file.h"
#include "ops/ops.h"
#include "storage/storage.h"

/* Why a VM cannot migrate to a node: for the dry run, the precondition check and placement. */

#define HA_KEEPS_STORAGES                                                                          \
    "an HA VM cannot change storage during a migration; move its disks afterwards: qm disk move"

/** QemuNodeFunc: @reasons: (element-type utf8): why the guest cannot go to @node; none: it can */
typedef void (*QemuNodeFunc)(const char *node, GPtrArray *reasons, gpointer data);

/** qemu_look_at_nodes: calls @each for every other node, or @only for that one. @pairs: (nullable):
 *  as `targetstorage`. @network (nullable), @force: as of a migration */
bool qemu_look_at_nodes(Ops *ops, const GuestFile *file, const char *only, const char *pairs,
                        const char *network, bool force, QemuNodeFunc each, gpointer data,
                        GError **error);

/** vm_check_replicated: Errors: Q_ERROR_CONFLICT if the VM runs and is replicated, but not to
 * @target */
[[nodiscard]] bool vm_check_replicated(CfsClient *cfs, uint32_t vmid, const char *target,
                                       GError **error);

/** vm_why_no_restart: (transfer full) (nullable): why the VM could not start again on its @node,
 *  as far as that is known */
char *vm_why_no_restart(CfsClient *cfs, const char *node, uint32_t vmid);

/** vm_deleted_disk: (transfer full) (nullable): which local disk a VM of this node has lost */
char *vm_deleted_disk(CfsClient *cfs, StorageSet *set, uint32_t vmid);

/** vm_disk_of_other_user: (transfer full) (nullable): a local disk of one of these VMs of this
 *  node that another VM has attached. Each call reads all configurations. */
char *vm_disk_of_other_user(CfsClient *cfs, StorageSet *set, const uint32_t *vmids, size_t count);

bool vm_changes_storages(const char *pairs); /* @pairs (nullable): a value of `targetstorage` */
