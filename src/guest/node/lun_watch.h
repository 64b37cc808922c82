#pragma once
#include "base/json.h"

#define GUEST_LUN_ROUND_S 10

/**
 * guest_lun_round:
 *
 * Keeps the VMs of this node from using a LUN that has become another disk (guest/volume/luns.h),
 * and resumes those whose LUN is right again. It waits a few seconds for the targets, and a later
 * round has the late results. One thread at a time may call it.
 *
 * Returns: (transfer full): VMID -> what is wrong with a LUN of that VM
 */
JsonObject *guest_lun_round(const char *program);
