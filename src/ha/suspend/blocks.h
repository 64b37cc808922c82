#pragma once
#include "ha/core/lrm/suspended.h"
#include "ha/suspend/block_exemptions.h"

/*
 * Carries out HA_STEP_BLOCK, HA_STEP_CHECK and HA_STEP_LIFT (S55). Each VM that relies on a block
 * has its own traffic dropped (vm_block.h). The whole host is blocked too (storage_block.h) if a VM
 * uses a kernel client, or if the block for single VMs is not enough.
 */
typedef struct Blocks Blocks;

Blocks *blocks_new(void);
void blocks_free(Blocks *blocks); /* leaves them in place */

/* @vms: (element-type HaSuspended) */
bool blocks_install(Blocks *blocks, const GPtrArray *vms, const BlockExemptions *exemptions,
                    GError **error);
/** blocks_verify: fails if a block is missing, which it then restores. */
[[nodiscard]] bool blocks_verify(Blocks *blocks, const BlockExemptions *exemptions, GError **error);
/** blocks_lift: first destroys the orphaned sockets that have waited behind them. */
bool blocks_lift(Blocks *blocks, GError **error);

/** blocks_host_obstacle: (nullable): why this host cannot block all of its traffic. */
const char *blocks_host_obstacle(const BlockExemptions *exemptions);
