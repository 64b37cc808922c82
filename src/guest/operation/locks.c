#include "guest/config/sync.h"
#include "guest/operation/operation_priv.h"
#include "guest/operation/restore_guard.h"
#include "sys/file_shared.h"

/* Proxmox VE's tools and the tasks of older releases take these two. */
#define CONFIG_LOCK "/var/lock/qemu-server/lock-%u.conf"
#define REPLICAS_LOCK "/var/lock/pve-manager/pve-migrate-%u"
/* Operations hold these shared while they wait for background work. */
#define WAITING_LOCK "/var/lock/pve-manager/disk-waiters-%u"
#define INTERRUPT_LOCK OPERATION_DIR "/locks/%u.interrupt"

enum { PATIENCE_MS = 5000, MARK_MS = 1000 };

static QFileLock *
lock_path(const char *format, uint32_t vmid, OperationAccess access, int wait_ms, GError **error)
{
    g_autofree char *path = g_strdup_printf(format, vmid);
    g_autofree char *directory = g_path_get_dirname(path);

    if (!q_file_make_dir(directory, g_str_has_prefix(path, Q_RUN_DIR) ? 0700 : 0755, error)) {
        return NULL;
    }
    return (access == OPERATION_SHARED ? q_file_lock_shared : q_file_lock)(path, wait_ms, error);
}

QFileLock *
lock_named(uint32_t vmid, const char *name, int wait_ms, GError **error)
{
    g_autofree char *format = g_strconcat(OPERATION_DIR "/locks/%u.", name, NULL);

    return lock_path(format, vmid, OPERATION_EXCLUSIVE, wait_ms, error);
}

static bool
is_held(const char *format, uint32_t vmid)
{
    g_autoptr(GError) error = NULL;

    q_file_unlock(lock_path(format, vmid, OPERATION_EXCLUSIVE, 0, &error));
    return g_error_matches(error, Q_ERROR, Q_ERROR_BUSY);
}

bool
operation_is_awaited(uint32_t vmid)
{
    return is_held(WAITING_LOCK, vmid);
}

bool
operation_is_interrupted(uint32_t vmid)
{
    return is_held(INTERRUPT_LOCK, vmid);
}

/* The running operation that most likely has the lock @kind. Returns: (transfer full) (nullable) */
static char *
find_holder(uint32_t vmid, const OperationRow *row, LockKind kind, const Journal *own)
{
    g_autoptr(GPtrArray) journals = journal_list(vmid);
    const Journal *best = NULL;
    int best_rank = 0;

    for (guint i = 0; i < journals->len; i++) {
        const Journal *journal = journals->pdata[i];
        const OperationRow *other = operation_row_named(journal->header->operation);

        if (!journal->alive || other == NULL
            || (own != NULL && g_str_equal(own->name, journal->name))) {
            continue;
        }
        bool declares = kind == LOCK_CONFIG      ? other->config != OPERATION_NONE
                        : kind == LOCK_RUN_STATE ? journal->effects->len > 0
                                                 : (other->flags & OPERATION_UNLOCKED) == 0;
        int rank = 1 + (declares ? 2 : 0) + operation_conflicts(row, other);
        if (rank > best_rank) {
            best = journal;
            best_rank = rank;
        }
    }
    return best != NULL ? journal_describe(best) : NULL;
}

static QFileLock *
wait_for_background(const GuestCall *call, const OperationRow *row, const char *format,
                    OperationAccess access, int wait_ms, GError **error)
{
    bool interrupts = (row->flags & OPERATION_INTERRUPTS) != 0;
    g_autoptr(QFileLock) waiting =
        lock_path(WAITING_LOCK, call->vmid, OPERATION_SHARED, MARK_MS, NULL);
    QFileLock *lock = interrupts ? lock_path(format, call->vmid, access, PATIENCE_MS, NULL) : NULL;
    g_autoptr(QFileLock) interrupt =
        lock == NULL && interrupts
            ? lock_path(INTERRUPT_LOCK, call->vmid, OPERATION_SHARED, MARK_MS, NULL)
            : NULL;

    if (interrupt != NULL) {
        guest_say(call, "interrupting it; it is repeated afterwards");
    }
    return lock != NULL ? lock : lock_path(format, call->vmid, access, wait_ms, error);
}

QFileLock *
lock_take(const GuestCall *call, const OperationRow *row, LockKind kind, OperationAccess access,
          int wait_ms, const Journal *own, GError **error)
{
    static const char *const formats[LOCKS] = { [LOCK_CONFIG] = CONFIG_LOCK,
                                                [LOCK_GRAPH] = OPERATION_DIR "/locks/%u.graph",
                                                [LOCK_REPLICAS] = REPLICAS_LOCK,
                                                [LOCK_RUN_STATE] = OPERATION_DIR "/locks/%u.run" };
    uint32_t vmid = call->vmid;
    g_autoptr(GError) cause = NULL;

    if (kind == LOCK_SYNC) {
        return guest_sync_suspend(vmid, row->description, error);
    }
    QFileLock *lock = lock_path(formats[kind], vmid, access, 0, &cause);
    if (lock != NULL || cause->code != Q_ERROR_BUSY || (error == NULL && wait_ms == 0)) {
        return lock != NULL || q_propagate_error(error, &cause) ? lock : NULL;
    }
    g_autofree char *backup = kind == LOCK_GRAPH ? operation_with_lock(vmid, "backup") : NULL;
    if (backup != NULL && access == OPERATION_EXCLUSIVE) {
        q_set_error(error, Q_ERROR_BUSY, "VM is locked (backup) by %s", backup);
        return NULL;
    }
    g_autofree char *holder = find_holder(vmid, row, kind, own);
    if (wait_ms > 0 && kind == LOCK_CONFIG) {
        guest_say(call, "trying to acquire lock...");
    } else if (wait_ms > 0 && holder != NULL) {
        guest_say(call, "waiting for %s", holder);
    }
    lock = kind == LOCK_GRAPH || kind == LOCK_REPLICAS
               ? wait_for_background(call, row, formats[kind], access, wait_ms, NULL)
               : lock_path(formats[kind], vmid, access, wait_ms, NULL);
    if (lock != NULL && kind == LOCK_CONFIG) {
        guest_say(call, " OK");
    }
    if (lock != NULL) {
        return lock;
    }
    g_autofree char *last = find_holder(vmid, row, kind, own);
    const char *other = last != NULL ? last : holder != NULL ? holder : "another operation";
    /* Clients know a timeout of the configuration's lock by its text. */
    if (kind == LOCK_CONFIG) {
        q_wrap_error(error, cause, Q_ERROR_BUSY, "%s: VM %u is busy with %s", cause->message, vmid,
                     other);
    } else {
        q_set_error(error, Q_ERROR_BUSY, "VM %u is busy with %s: try again when that has finished",
                    vmid, other);
    }
    return NULL;
}

bool
guest_file_check_lock(const GuestFile *file, bool skiplock, GError **error)
{
    const char *lock = guest_get(guest_config_main(file->config), "lock");

    if (guest_has_restore_lock(guest_config_main(file->config))) {
        return restore_guard_refuse(guest_config_main(file->config), file->vmid, error);
    }
    if (lock == NULL || skiplock) {
        return true;
    }
    g_autofree char *holder = operation_with_lock(file->vmid, lock);
    return q_set_error(error, Q_ERROR_BUSY, "VM is locked (%s)%s%s", lock,
                       holder != NULL ? " by " : "", holder != NULL ? holder : "");
}
