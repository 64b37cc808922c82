#pragma once
#include "ops/ops.h"

/* What an evacuation needs to know about VMs and tasks, on whichever node they are. */

/** update_awaited_task: (transfer full): the UPID of a task that works on this node, other than a
 *  console, the caller or a slow start of an HA VM; "" if there is none */
char *update_awaited_task(Ops *ops, GError **error);

char *update_vm_lock(Ops *ops, uint32_t vmid); /* (transfer full) (nullable): its `lock` */

/** update_vm_is_busy: it is locked, and a task runs on its node. Tasks do not name all their VMs.
 */
bool update_vm_is_busy(Ops *ops, uint32_t vmid);

/** update_vm_startup_s: the part @name, "up" or "down", of its option `startup` */
int64_t update_vm_startup_s(Ops *ops, uint32_t vmid, const char *name, int64_t fallback_s);

/** update_vm_boot_s: how long it may need to come up: its `up` delay or the grace of its probe */
int64_t update_vm_boot_s(Ops *ops, uint32_t vmid);

/** update_vm_check_up: it runs, its `up` delay has passed, and its probe succeeds; or it has been
 *  destroyed. */
[[nodiscard]] bool update_vm_check_up(Ops *ops, uint32_t vmid, GError **error);
