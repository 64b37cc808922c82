#pragma once
#include <signal.h>
#include "guest/file.h"

/*
 * `lock: backup`, and a note on the node's disk that names the process which set it. The note tells
 * the lock of a running backup from one that a killed worker or a power cut has left, and both from
 * a lock that an administrator has set.
 */

#define GUEST_BACKUP_CANCEL_SIGNAL SIGUSR1   /* the worker gives up its current VM */
#define GUEST_BACKUP_SHUTDOWN_SIGNAL SIGUSR2 /* and the others too: the node shuts down */

/** guest_backup_lock: for this process, under the VM's file lock. The note may exist after a
 *  failure too. Errors: Q_ERROR_BUSY: @file is locked; Q_ERROR_CONFLICT: it migrates */
bool guest_backup_lock(CfsClient *cfs, GuestFile *file, GError **error);

/** guest_backup_unlock: @removed: (out): false if the lock, or the VM, was not there any more */
bool guest_backup_unlock(CfsClient *cfs, uint32_t vmid, bool *removed, GError **error);

/** guest_backup_unlock_abandoned: removes the lock if it has a note without a worker. */
bool guest_backup_unlock_abandoned(CfsClient *cfs, uint32_t vmid, GError **error);

void guest_backup_abandon(uint32_t vmid); /* leaves the cleanup to quorate-schedd */
void guest_backup_forget(uint32_t vmid);  /* removes the note: nothing is left to clean up */

/* These read local files only. */
pid_t guest_backup_worker(uint32_t vmid); /* 0: no backup of the VM is running */
bool guest_backup_is_noted(uint32_t vmid);
bool guest_backup_is_abandoned(uint32_t vmid);
GArray *guest_backup_noted(void); /* (transfer full) (element-type uint32_t) */
void guest_backup_signal_all(int signal_number);
