#pragma once
#include "guest/config/sync.h"

/* A start, or a live migration to the job's target, has the VM's session attach its mirrors before
 * the guest runs. That session holds the guest's writes until the replica is in sync. */
extern const GuestProtect sync_start_protect;

bool sync_start_is_expected(uint32_t vmid); /* a start on this node is about to ask */
