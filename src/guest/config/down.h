#pragma once
#include "cfs/client/client.h"

/*
 * The VMs outside HA that have stopped without a request. While a node is offline, its run records
 * name them. This record takes over when such a run record is removed, or a QEMU has crashed, and
 * lasts until the VM is started, stopped or destroyed. It only informs, so failures are logged.
 */

#define GUEST_DOWN_WITH_NODE "node"
#define GUEST_DOWN_CRASHED "crash"

/** guest_down_record: @node: where the VM ran. @cause: one of the two words above */
void guest_down_record(CfsClient *cfs, uint32_t vmid, const char *node, const char *cause);
void guest_down_forget(CfsClient *cfs, uint32_t vmid);

/** guest_down_list: (transfer full): VMID -> {node, cause, time} */
JsonObject *guest_down_list(CfsClient *cfs, GError **error);
