#pragma once
#include "cfs/client/client.h"

/* To which nodes HA VMs can fail over, recorded before a change in order to warn after it. */
typedef struct HaProtection HaProtection;

/** ha_protection_record: @vmid: 0: all VMs.
 *  Returns: (transfer full) (nullable): NULL if none of them is an HA resource */
HaProtection *ha_protection_record(CfsClient *cfs, uint32_t vmid);
void ha_protection_free(HaProtection *protection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaProtection, ha_protection_free)

/**
 * ha_protection_compare:
 *
 * Also requests the replication runs that restore what was lost.
 *
 * Returns: (transfer full) (element-type utf8): a warning for each VM that has lost a node since
 *   @before; for the first few if there are many
 */
GPtrArray *ha_protection_compare(CfsClient *cfs, const HaProtection *before);
