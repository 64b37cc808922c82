#pragma once
#include "guest/operation/operation.h"
#include "guest/operation/stored.h"
#include "sys/paths.h"

#define OPERATION_DIR Q_RUN_DIR "/operations"

/* ------------------------------------------------------------------ journal.c */

/* The file of one operation in /run. It is alive as long as its process holds a lock on it. */
typedef struct {
    uint32_t vmid;
    char *name;
    int fd;
    bool alive, held; /* held: by this process, as its owner or to recover it */
    Effect *header;
    GPtrArray *effects;
} Journal;

Journal *journal_create(uint32_t vmid, const Effect *header, GError **error);
void journal_close(Journal *journal); /* removes a held file without entries; NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Journal, journal_close)

GPtrArray *journal_list(uint32_t vmid); /* (transfer full) (element-type Journal) */
bool journal_is_alive(uint32_t vmid, const char *owner, bool until_recovered);
bool journal_claim(Journal *journal, int wait_ms); /* a dead one, which is then read again */
bool journal_add(Journal *journal, const Effect *effect, GError **error);
void journal_remove(Journal *journal, const Effect *effect); /* by its ID */
const Effect *journal_find(const Journal *journal, EffectKind kind);
char *journal_describe(const Journal *journal); /* (transfer full): "a clone (task UPID)" */

/* ------------------------------------------------------------------ locks.c */

/* In the order in which they are taken. */
typedef enum { LOCK_CONFIG, LOCK_SYNC, LOCK_GRAPH, LOCK_REPLICAS, LOCK_RUN_STATE, LOCKS } LockKind;

/** lock_take: @own: (nullable): the journal of the operation that waits */
QFileLock *lock_take(const GuestCall *call, const OperationRow *row, LockKind kind,
                     OperationAccess access, int wait_ms, const Journal *own, GError **error);
QFileLock *lock_named(uint32_t vmid, const char *name, int wait_ms, GError **error);

/* ------------------------------------------------------------------ operation.c */

/** operation_stamp: sets the ID, owner and origin of an entry for /etc/pve, which the caller
 *  commits. Returns: (transfer full) */
Effect *operation_stamp(uint32_t vmid, const Effect *effect, GError **error);
const char *operation_owner(uint32_t vmid); /* (nullable): of this thread's operation */
bool operation_lock_run_state(uint32_t vmid, GError **error); /* until its last such entry ends */

/* ------------------------------------------------------------------ undo.c, undo_stored.c,
 * legacy.c */

[[nodiscard]] bool undo_check_table(const GuestCall *call,
                                    GError **error); /* Errors: Q_ERROR_INTERNAL: none */

/** undo_effect: repeatable. @is_own: its operation is alive, and has its locks */
bool undo_effect(const GuestCall *call, const Effect *effect, bool is_own, GError **error);

/** undo_dead: the dead journals of the VM. Errors: the first effect that stays and blocks @row, or
 *  any one if @row is NULL */
bool undo_dead(const GuestCall *call, const OperationRow *row, bool only_run_state, GError **error);

/** undo_stored: entries in /etc/pve: those of @owner, or with NULL those of dead operations.
 *  @deletes: those that may take long too. Errors: the first entry that stays */
bool undo_stored(const GuestCall *call, const char *owner, bool deletes, GError **error);

void legacy_adopt(const GuestCall *call); /* under the lock of the configuration */
GArray *legacy_vmids(void);               /* (transfer full) (element-type uint32_t) */
