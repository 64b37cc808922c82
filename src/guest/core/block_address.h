#pragma once
#include "base/json.h"

/**
 * guest_block_address:
 * @node: a block node of QEMU (an object for -blockdev or blockdev-add)
 * @path: where a volume is, as storage_path() says it
 *
 * Sets `driver` and what that driver needs to find the volume:
 *
 *     /dev/…                               host_device
 *     /…                                   file
 *     nfs://SERVER/PATH                    nfs
 *     iscsi://HOST[:PORT]/TARGET/LUN       iscsi
 *     rbd:POOL[/NAMESPACE]/IMAGE[:KEY=VALUE…]  rbd; keys conf, id
 *     json:{"file":{…}}                    as given; see base/image_address.h
 *
 * The same notations are understood by qemu-img. Source: QEMU's documentation, "Disk Images".
 *
 * Errors: Q_ERROR_INVALID for anything else
 */
bool guest_block_address(JsonObject *node, const char *path, GError **error);

/**
 * guest_block_disable_locks:
 * @node: after guest_block_address(), of a volume on shared storage
 *
 * An NFS server keeps the locks of a dead node, which would prevent the failover (S60). The run
 * record excludes a second QEMU, and guest/qemu/nfs_writes.h the late writes of the first.
 */
void guest_block_disable_locks(JsonObject *node);
