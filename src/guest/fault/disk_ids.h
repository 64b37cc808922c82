#pragma once
#include "cfs/client/client.h"

/*
 * The WWIDs of a VM's disks in the cluster filesystem, for the volumes whose name is only an
 * address (D2). A WWID stays until a command attaches that volume again, or the VM is destroyed.
 * The files exist from cluster version 6 on.
 */

#define DISK_IDS_DIR "priv/disk-ids" /* VMID.json */

/** disk_ids_read: (transfer full): volume ID -> WWID. Errors: Q_ERROR_INVALID: the file is damaged
 */
JsonObject *disk_ids_read(CfsClient *cfs, uint32_t vmid, GError **error);

/** disk_ids_set: @wwid: (nullable): NULL forgets @volume. A damaged file is not changed. */
[[nodiscard]] bool disk_ids_set(CfsClient *cfs, uint32_t vmid, const char *volume, const char *wwid,
                                GError **error);

/** disk_ids_forget_in: @txn also forgets @volumes (element-type utf8). */
void disk_ids_forget_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const GPtrArray *volumes);

/** disk_ids_accept: the VM's next start may use the disk with @wwid as @volume.
 *  Errors: Q_ERROR_CONFLICT: this node finds another WWID there, so @wwid may be mistyped */
[[nodiscard]] bool disk_ids_accept(CfsClient *cfs, uint32_t vmid, const char *volume,
                                   const char *wwid, GError **error);
