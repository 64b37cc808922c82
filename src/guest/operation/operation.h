#pragma once
#include <signal.h>
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/operation/core/effect.h"
#include "guest/operation/undo.h"

/*
 * The one way to work on a VM: docs/internals/operations.md.
 *
 * An operation belongs to the thread that began it, and the functions below find it by the VM's ID.
 * One that begins inside another on the same VM is nested: it uses the locks and the journal of the
 * outer one. Call none of them while connected to the VM's monitor.
 */
typedef struct Operation Operation;

/**
 * operation_begin:
 *
 * Takes the locks of @kind's row, and cleans up after operations that have died.
 *
 * Errors: Q_ERROR_BUSY names the other operation and its task
 */
Operation *operation_begin(const GuestCall *call, OperationKind kind, GError **error);
Operation *operation_begin_within(const GuestCall *call, OperationKind kind, int wait_ms,
                                  GError **error);

/** operation_begin_if: before it disturbs replication, it calls @check (nullable) under the lock of
 *  the configuration, and ends with that error if the request itself is wrong. */
typedef bool (*OperationCheck)(const GuestCall *call, gconstpointer data, GError **error);
Operation *operation_begin_if(const GuestCall *call, OperationKind kind, OperationCheck check,
                              gconstpointer data, GError **error);

/** operation_begin_read: then reads the configuration. @operation: (out): may be set even if that
 *  fails. Returns: (transfer full) */
GuestFile *operation_begin_read(const GuestCall *call, OperationKind kind, Operation **operation,
                                GError **error);

/** operation_try: only the lock of the configuration, if it is free. For a daemon's checks. */
Operation *operation_try(uint32_t vmid);

/** operation_begin_recovery: without locks, for code that undoes an effect. Never NULL. */
Operation *operation_begin_recovery(const GuestCall *call);

/** operation_end: undoes, in reverse order, the effects that are still in the journal, and releases
 *  the locks. The node retries what cannot be undone now. NULL is fine. */
void operation_end(Operation *operation);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Operation, operation_end)

/* ------------------------------------------------------------------ effects in QEMU */

/** operation_record: call it before causing @effect, and do not cause it after a failure. The entry
 *  is for the running QEMU, unless @effect names a run. With an owner of "", it belongs to the
 * outermost operation. */
bool operation_record(uint32_t vmid, const Effect *effect, GError **error) Q_MUST_CHECK;

/** operation_step: logs in the journal that the operation is about to do @what. */
bool operation_step(uint32_t vmid, const char *what, GError **error);

/* These two act on the entries of @kind, and of @subject unless that is NULL. */
void operation_forget(uint32_t vmid, EffectKind kind,
                      const char *subject); /* it has ended, or stays */
bool operation_undo(uint32_t vmid, EffectKind kind, const char *subject, GError **error);

/** operation_record_run_state: operation_record() with QEMU's present status. */
bool operation_record_run_state(uint32_t vmid, EffectKind kind, GError **error) Q_MUST_CHECK;

/** operation_pause: the VM does not run until operation_resume(), whatever its state was. */
bool operation_pause(uint32_t vmid, GError **error);

/** operation_freeze: freezes the file systems of a running VM through its agent, unless they are
 *  frozen already. Call operation_resume() after a failure too. */
bool operation_freeze(uint32_t vmid, int wait_ms, GError **error);

/** operation_resume: ends this operation's pause and freeze. After a failure the node retries. */
bool operation_resume(uint32_t vmid, GError **error);

/* ------------------------------------------------------------------ other operations */

#define OPERATION_CANCEL_SIGNAL SIGUSR1   /* a backup's worker gives up its current VM */
#define OPERATION_SHUTDOWN_SIGNAL SIGUSR2 /* and the others too: the node shuts down */

/* These read only files of this node. */
bool operation_has_effect(uint32_t vmid, EffectKind kind);
bool operation_has_paused(uint32_t vmid); /* an operation has paused the VM, and will resume it */
bool operation_has_journal(uint32_t vmid, OperationKind kind); /* running, or not cleaned up yet */
pid_t operation_worker(uint32_t vmid, OperationKind kind);     /* 0: none is running */
GArray *operation_vmids(void); /* (transfer full) (element-type uint32_t): VMs with a journal */
bool journal_mirrors_volume(const char *volume); /* QEMU may still write to it */
bool operation_is_awaited(uint32_t vmid);        /* another operation waits for background work */
bool operation_is_interrupted(uint32_t vmid);    /* and has waited long enough */

/** operation_with_lock: (transfer full) (nullable): "a backup (task UPID)", if an operation with
 *  `lock: @word` is running. */
char *operation_with_lock(uint32_t vmid, const char *word);

/** guest_file_check_lock: Errors: Q_ERROR_BUSY "VM is locked (backup)" */
[[nodiscard]] bool guest_file_check_lock(const GuestFile *file, bool skiplock, GError **error);

void operation_cancel_reboot(uint32_t vmid); /* the VM is not started again */

/** operation_wait_for_start: until a start that has launched QEMU lets the VM run, or fails. */
void operation_wait_for_start(uint32_t vmid, int timeout_ms);

/* ------------------------------------------------------------------ recovery */

#define OPERATION_STATUS_KEY "unfinished" /* [{vmid, text}]: what a node could not clean up */

bool operation_recovery_is_due(void); /* cheap: an operation has died */

/** operation_recover_all: cleans up after all dead operations, but deletes no volume. One
 * thread at a time may call it. */
void operation_recover_all(CfsClient *cfs, const UndoTable *undo);

/** operation_delete_leftovers: the part of that which may take long. */
void operation_delete_leftovers(CfsClient *cfs, const UndoTable *undo);
