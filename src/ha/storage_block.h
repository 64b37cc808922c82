#pragma once
#include "base/error.h"

/*
 * The storage block of safety rule S55: a tc egress filter on every network device that silently
 * drops this host's own IP traffic. A kernel client can be referred to servers that no
 * configuration names, so the filter does not go by address.
 *
 * It passes ICMP (which includes NDP), UDP other than NFS and IPsec (so Corosync and IPMI), the
 * product's TCP ports and the responses of sshd. Frames of VMs are not affected.
 */
typedef struct StorageBlock StorageBlock;

StorageBlock *storage_block_new(void);
void storage_block_free(StorageBlock *block); /* leaves the filters in place */

bool storage_block_install(StorageBlock *block, GError **error); /* fine if it is installed */

/** storage_block_verify: fails if a device has lost its filter. A new device gets one. */
bool storage_block_verify(StorageBlock *block, GError **error);
bool storage_block_lift(StorageBlock *block, GError **error);
