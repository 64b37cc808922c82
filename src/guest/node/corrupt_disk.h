#pragma once
#include "cfs/client/client.h"

/* A QEMU that finds damage in the metadata of a qcow2 image marks the image as corrupt. It fails
 * each request to that disk from then on, so a retry cannot succeed. */

/** guest_find_corrupt_disks: (transfer full): {VMID: drive} for the running VMs of this node.
 *  @known: the previous result. It stays valid for a QEMU that does not respond. */
JsonObject *guest_find_corrupt_disks(JsonObject *known);

/** guest_corrupt_disk_has_replica: a replication job copies @drive of VM @vmid. */
bool guest_corrupt_disk_has_replica(CfsClient *cfs, uint32_t vmid, const char *drive);
