#pragma once
#include "cfs/client/client.h"
#include "sys/file.h"

/* After a migration, the source keeps its disks until the target confirms that it owns them. A note
 * lists those disks, so that they are deleted even if the migration's task dies. */

/** left_lock: held by the task that migrates the VM, from its note to its end. */
QFileLock *left_lock(uint32_t vmid, int wait_ms, GError **error);

/** left_note: for the VM's migration that is recorded now. */
bool left_note(CfsClient *cfs, uint32_t vmid, GPtrArray *volumes, GError **error);
bool left_is_noted(uint32_t vmid);
JsonObject *left_read_note(uint32_t vmid, GError **error); /* {mig, target, volumes, absent} */
void left_forget(CfsClient *cfs, uint32_t vmid);

/** left_orphans: (transfer full) (element-type uint32_t): the VMs with a note whose task has died,
 *  except those that a recent call has returned */
GArray *left_orphans(void);
