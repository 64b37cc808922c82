#pragma once
#include <sys/types.h>
#include "base/error.h"

/*
 * Writes that the kernel's NFS client still holds for a dead VM (S60). SIGKILL ends a process's
 * wait for a write, not the request: a hard mount sends it when the server is reachable again, and
 * by then the VM may run on another node. So the NFS files that a VM has open for writing are
 * recorded in /run while it lives, and it counts as dead only once their requests have completed.
 * The same holds for the kernel's SMB and CephFS clients.
 *
 * Recording sends nothing to a server, and nothing here waits without a limit.
 */

/** nfs_writes_record: records the files of a running VM. Call it whenever its QEMU has opened a
 * disk, before the guest can write to it. Files that it has closed are dropped from the record. */
bool nfs_writes_record(uint32_t vmid, GError **error);

/** nfs_writes_add: adds the files of @pids (element-type pid_t), which are about to be killed. */
bool nfs_writes_add(uint32_t vmid, const GArray *pids, GError **error);

/** nfs_writes_add_path: adds a file that a helper may open. Fine if it is on no such mount. */
bool nfs_writes_add_path(uint32_t vmid, const char *path, GError **error);

bool nfs_writes_apply(void); /* the kernel has loaded one of these clients */

/** nfs_writes_vmids: (transfer full) (element-type uint32_t): the VMs that have a record */
GArray *nfs_writes_vmids(void);

/**
 * nfs_writes_wait:
 * @vmid: a VM whose processes have exited
 *
 * Waits until no request for its recorded files is left, then deletes the record. Returns at once
 * if there is no record.
 *
 * Errors: Q_ERROR_TIMEOUT if that is not proven after @wait_ms
 */
bool nfs_writes_wait(uint32_t vmid, int wait_ms, GError **error);
