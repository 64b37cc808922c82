#pragma once

/**
 * replication_device_mark:
 *
 * The counterpart of guest_changes_mark() for a block device that QEMU does not have open, such as
 * an unused disk on a zvol. It lets a live migration skip that device during the downtime.
 *
 * The mark consists of the kernel's write counters for the device. These miss a ZFS rollback and
 * the writes of other nodes, so marks of different processes never match: only within one task
 * does the VM's lock exclude such changes.
 *
 * Returns: (transfer full) (nullable): NULL for anything but a block device, and for one that is
 *   small enough to be compared quickly, such as the state of a TPM
 */
char *replication_device_mark(const char *path);
