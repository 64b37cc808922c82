#pragma once
#include "base/error.h"
#include "ha/suspend/block_exemptions.h"

/*
 * The block for the whole host (S55): a tc egress filter on every network device that silently
 * drops this host's own IP traffic. A kernel client can be referred to servers that no
 * configuration names, so the filter does not go by address.
 *
 * It passes ICMP (which includes NDP), OSPF and the exempt ports. Bridged frames of VMs are not
 * affected.
 */
typedef struct StorageBlock StorageBlock;

void storage_block_prepare(void); /* loads the kernel modules, in the background */
StorageBlock *storage_block_new(void);
void storage_block_free(StorageBlock *block); /* leaves the filters in place */

/** storage_block_cuts_corosync: whether the node could not regain quorum behind the block, because
 *  all its Corosync links are tunnels. */
bool storage_block_cuts_corosync(const BlockExemptions *exemptions);
guint storage_block_count_tunnels(char **addresses); /* how many are those of a tunnel device */

bool storage_block_is_installed(void); /* on any device, by any process */

/** storage_block_install: fine if it is installed. */
bool storage_block_install(StorageBlock *block, const BlockExemptions *exemptions, GError **error);

/** storage_block_verify: fails if a device has lost its filter. A new device gets one, and all get
 *  a new one if @exemptions have changed. */
[[nodiscard]] bool storage_block_verify(StorageBlock *block, const BlockExemptions *exemptions,
                                        GError **error);
bool storage_block_lift(StorageBlock *block, GError **error);
