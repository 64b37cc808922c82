#pragma once
#include "cfs/client/client.h"

/* The disks that a running QEMU has marked as corrupt (guest/qemu/corrupt.h). */

/** guest_corrupt_disk_needs_replica: replication may copy the corrupt @drive, and the VM cannot do
 *  without it: it is paused, or its guest has failed to read from it.
 *  @is_paused: by a request to that disk */
bool guest_corrupt_disk_needs_replica(CfsClient *cfs, uint32_t vmid, const char *drive,
                                      bool is_paused);
