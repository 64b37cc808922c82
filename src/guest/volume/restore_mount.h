#pragma once
#include "guest/volume/live_restore.h"
#include "storage/restic/store.h"

/*
 * The `restic mount` below a VM's overlays. It outlives the task that starts it. It stays in that
 * task's cgroup, which must be the VM's gate, and so it ends with the VM. It takes no lock, and
 * writes nothing to the storage.
 */

enum { RESTORE_MOUNT_STALL_MS = 120000 };

/** restore_mount_start: waits until live_restore_backing() of each drive can be opened, and has
 *  the size that the manifest states. Only then it kills the VM's earlier mount. */
bool restore_mount_start(CfsClient *cfs, const LiveRestore *restore, GError **error);
void restore_mount_stop(uint32_t vmid); /* reads that wait for it fail */

pid_t restore_mount_pid(uint32_t vmid); /* 0: there is no mount */

/** restore_mount_confirm: records that QEMU reads from the present mount. */
bool restore_mount_confirm(uint32_t vmid, GError **error);
bool restore_mount_is_attached(uint32_t vmid); /* it is alive, and confirmed */

uint64_t restore_mount_progress(uint32_t vmid); /* q_progress_of_process() of restic */
char *restore_mount_complaint(uint32_t vmid);   /* (transfer full): "; restic: …", or "" */

/** restore_mount_store: (transfer full): of the backup; fails if its storage does not respond */
ResticStore *restore_mount_store(CfsClient *cfs, const LiveRestore *restore, GError **error);
