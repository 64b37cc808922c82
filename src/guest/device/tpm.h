#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/core/qemu_args.h"
#include "guest/qemu/qmp.h"

/*
 * The TPM of a VM: swtpm, which runs in the VM's gate and exits with QEMU. It needs its state in a
 * plain file or device. Any other volume (qcow2, or one that QEMU reaches through its own driver)
 * is served by a qemu-storage-daemon as the FUSE file run_dir/VMID.tpmstate.
 */

/** guest_tpm_start: starts both programs, and initializes a blank state. */
bool guest_tpm_start(const GuestCall *call, const GuestCommand *command, GError **error);

/** guest_tpm_connect: to the storage daemon, where the volume is the node "drive-tpmstate0". */
Qmp *guest_tpm_connect(uint32_t vmid, GError **error);

/**
 * guest_tpm_prepare_migration:
 *
 * During a live migration, the storage daemons of both nodes have a shared image open, and each
 * caches its metadata. This rewrites the whole state first, so that every cluster is allocated and
 * belongs to no snapshot. Later writes then change no metadata, as in a raw image. Call it under
 * the migration's lock, which excludes snapshots, and before the target starts.
 */
bool guest_tpm_prepare_migration(CfsClient *cfs, const GuestFile *file, GError **error);
