#pragma once
#include "base/error.h"

/*
 * The proof that no write of a VM can still arrive (S30, S60). It covers every TCP connection that
 * was opened in one of the VM's gates, by QEMU, a helper or a task, and the kernel's NFS client.
 * Nothing here touches /etc/pve.
 */

/** guest_writes_end: for a VM whose processes have exited; the caller may be in its gate. Call it
 *  before the run record is removed. Errors: Q_ERROR_TIMEOUT if there is no proof after @wait_ms */
bool guest_writes_end(uint32_t vmid, int wait_ms, GError **error);

/** guest_writes_end_all: the same for all @vmids (element-type uint32_t) at once. */
bool guest_writes_end_all(const GArray *vmids, int wait_ms, GError **error);

/** guest_writes_end_orphans: for a VM that lives on: destroys the connections that its processes
 *  have closed with data in them, as QEMU does when it reconnects to a storage. */
bool guest_writes_end_orphans(uint32_t vmid, GError **error);
