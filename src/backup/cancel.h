#pragma once
#include "cfs/client/client.h"

/* Ending a backup early: in its worker, from other tasks, and after the worker has died. */

typedef enum {
    BACKUP_NOT_CANCELLED,
    BACKUP_CANCELLED_VM,       /* HA needs the current VM */
    BACKUP_CANCELLED_SHUTDOWN, /* the node shuts down */
    BACKUP_CANCELLED_TASK,     /* the task was stopped */
} BackupCancellation;

/** backup_catch_signals: in a worker: from now on signals only set backup_cancellation(). */
void backup_catch_signals(void);
BackupCancellation backup_cancellation(void);
void backup_forget_vm_cancellation(void); /* before the next VM */

/** backup_check_cancelled: Errors: Q_ERROR_BUSY with the cause */
[[nodiscard]] bool backup_check_cancelled(GError **error);

/** backup_ha_needs: (nullable): "start", "stop" or "migrate" if HA is about to do that to the VM */
const char *backup_ha_needs(CfsClient *cfs, uint32_t vmid);

/** backup_ha_yields: HA's migration of the VM is optional, so a backup that has begun goes first */
bool backup_ha_yields(CfsClient *cfs, uint32_t vmid);

/** backup_cancel: ends the backup of a VM, if one is running, and waits until the VM is free. */
bool backup_cancel(CfsClient *cfs, uint32_t vmid, GError **error);
