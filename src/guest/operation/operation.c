#include <string.h>
#include <unistd.h>
#include "guest/fault/disk_faults.h"
#include "guest/operation/operation_priv.h"
#include "guest/operation/restore_guard.h"
#include "guest/qemu/graph_permit.h"
#include "guest/qemu/process.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "task/task.h"

enum {
    WAIT_MS = 10000,
    BACKGROUND_WAIT_MS = 2000,
    RUN_STATE_WAIT_MS = 75000, /* another operation's freeze may take a minute */
};

struct Operation {
    GuestCall call;
    const OperationRow *row;
    GThread *thread;
    Operation *parent, *root;
    char *owner;
    GraphPermit *permit; /* if its row declares the block graph */
    OperationCheck check;
    gconstpointer check_data;
    bool has_taken[LOCKS]; /* no outer operation holds that lock */
    bool may_change_disks;
    bool has_stored; /* it has added entries in /etc/pve */

    /* Of the root alone. */
    Journal *journal;
    QFileLock *locks[LOCKS];
    OperationAccess access[LOCKS];
    unsigned serial;
};

/* The operations of this process, newest first. Code far below an operation finds it here. */
static GList *running;
G_LOCK_DEFINE_STATIC(running);

static Operation *
find_own(uint32_t vmid)
{
    Operation *found = NULL;

    G_LOCK(running);
    for (GList *link = running; found == NULL && link != NULL; link = link->next) {
        Operation *operation = link->data;

        if (operation->call.vmid == vmid && operation->thread == g_thread_self()) {
            found = operation;
        }
    }
    G_UNLOCK(running);
    return found;
}

static Operation *
need_own(uint32_t vmid, GError **error)
{
    Operation *operation = find_own(vmid);

    if (operation == NULL) {
        q_set_error(error, Q_ERROR_INTERNAL, "VM %u is changed outside an operation", vmid);
    }
    return operation;
}

/* ------------------------------------------------------------------ the journal */

/* A task leads its own session, by which its helpers are found if it dies. */
static Effect
header_of(const Operation *root)
{
    bool owns_session = task_own_upid() != NULL && getsid(0) == getpid();

    return (Effect){ .kind = EFFECT_BEGIN,
                     .id = "",
                     .operation = root->row->name,
                     .task = task_own_upid(),
                     .number = getpid(),
                     .created = owns_session ? (int64_t)q_process_start_ticks(getpid()) : 0 };
}

static bool
open_journal(Operation *operation, GError **error)
{
    Operation *root = operation->root;

    if (root->journal == NULL) {
        Effect header = header_of(root);

        root->journal = journal_create(root->call.vmid, &header, error);
    }
    for (; root->journal != NULL && operation != NULL && operation->owner == NULL;
         operation = operation->parent) {
        operation->owner = g_strdup_printf("%s.%u", root->journal->name, root->serial++);
    }
    return root->journal != NULL;
}

const char *
operation_owner(uint32_t vmid)
{
    const Operation *operation = find_own(vmid);

    return operation != NULL ? operation->owner : NULL;
}

bool
operation_step(uint32_t vmid, const char *what, GError **error)
{
    Operation *operation = need_own(vmid, error);

    return operation != NULL && open_journal(operation, error)
           && journal_add(operation->root->journal,
                          &(Effect){ .kind = EFFECT_STEP, .id = "", .subject = what }, error);
}

static Operation *
owner_of(Operation *operation, const Effect *effect)
{
    return effect->owner != NULL ? operation->root : operation;
}

static Effect *
stamp(Operation *operation, const Effect *effect)
{
    g_autofree char *id = g_strdup_printf("%08x%08x", g_random_int(), g_random_int());
    Effect stamped = *effect;

    stamped.id = id;
    stamped.owner = operation->owner;
    stamped.operation = operation->root->row->name;
    stamped.task = task_own_upid();
    stamped.node = operation->call.cfs != NULL ? cfs_client_node(operation->call.cfs) : NULL;
    stamped.time_s = q_clock_wall_s();
    return effect_copy(&stamped);
}

Effect *
operation_stamp(uint32_t vmid, const Effect *effect, GError **error)
{
    Operation *operation = need_own(vmid, error);
    g_autofree char *text = effect_text(effect);

    if (operation == NULL || !operation_step(vmid, text, error)) {
        return NULL;
    }
    owner_of(operation, effect)->has_stored = true;
    return stamp(owner_of(operation, effect), effect);
}

/* ------------------------------------------------------------------ locks */

/* A shared lock is given up for an exclusive one: its holder has the configuration. */
static bool
take(Operation *operation, LockKind kind, OperationAccess access, int wait_ms, GError **error)
{
    Operation *root = operation->root;

    if (access <= root->access[kind]) {
        return true;
    }
    operation->has_taken[kind] = root->access[kind] == OPERATION_NONE;
    g_clear_pointer(&root->locks[kind], q_file_unlock);
    root->locks[kind] =
        lock_take(&operation->call, operation->row, kind, access, wait_ms, root->journal, error);
    root->access[kind] = root->locks[kind] != NULL ? access : OPERATION_NONE;
    return root->locks[kind] != NULL;
}

static void
release(Operation *root, LockKind kind)
{
    g_clear_pointer(&root->locks[kind], q_file_unlock);
    root->access[kind] = OPERATION_NONE;
}

static void
release_idle_run_state(Operation *innermost, Operation *root)
{
    bool needed = false;

    for (const Operation *outer = innermost; outer != NULL; outer = outer->parent) {
        needed = needed || outer->row->run_state == OPERATION_EXCLUSIVE;
    }
    for (guint i = 0; root->journal != NULL && i < root->journal->effects->len; i++) {
        needed = needed || effect_is(root->journal->effects->pdata[i], EFFECT_RUN_STATE);
    }
    if (!needed) {
        release(root, LOCK_RUN_STATE);
    }
}

/* The lock's last holder may have died since this operation began. */
static bool
take_run_state(Operation *operation, int wait_ms, GError **error)
{
    const OperationRow *row = operation->row;

    if (operation->root->access[LOCK_RUN_STATE] == OPERATION_EXCLUSIVE) {
        return true;
    }
    /* A stop ends QEMU, and with it every other pause. */
    return take(operation, LOCK_RUN_STATE, OPERATION_EXCLUSIVE,
                row == operation_row(OPERATION_STOP) ? 0 : wait_ms, error)
           && ((row->flags & OPERATION_INTERNAL) != 0 /* a recovery */
               || undo_dead(&operation->call, row, true, error));
}

bool
operation_lock_run_state(uint32_t vmid, GError **error)
{
    Operation *operation = need_own(vmid, error);

    return operation != NULL && take_run_state(operation, RUN_STATE_WAIT_MS, error);
}

/* ------------------------------------------------------------------ the entrance */

static Operation *
push(const GuestCall *call, OperationKind kind)
{
    Operation *operation = g_new0(Operation, 1);

    operation->call = *call;
    operation->row = operation_row(kind);
    operation->thread = g_thread_self();
    operation->parent = find_own(call->vmid);
    operation->root = operation->parent != NULL ? operation->parent->root : operation;
    if (operation->row->graph != OPERATION_NONE) {
        operation->permit = graph_permit_new(call->vmid);
    }
    G_LOCK(running);
    running = g_list_prepend(running, operation);
    G_UNLOCK(running);
    return operation;
}

/* Other errors may come from the background work, or from an operation that has died. */
static bool
passes_check(const Operation *operation, GError **error)
{
    uint32_t vmid = operation->call.vmid;
    g_autoptr(GError) cause = NULL;

    return operation->check == NULL
           || !(operation_has_journal(vmid, OPERATION_REPLICATE)
                || operation_has_journal(vmid, OPERATION_VERIFY)
                || operation_has_journal(vmid, OPERATION_SYNC))
           || operation->check(&operation->call, operation->check_data, &cause)
           || (cause->code != Q_ERROR_INVALID && cause->code != Q_ERROR_UNSUPPORTED
               && cause->code != Q_ERROR_NOT_FOUND && cause->code != Q_ERROR_EXISTS)
           || q_propagate_error(error, &cause);
}

static bool
take_locks(Operation *operation, int wait_ms, GError **error)
{
    const OperationRow *row = operation->row;
    int disks_ms = row->graph == OPERATION_EXCLUSIVE ? 2 * wait_ms : wait_ms;

    if (!take(operation, LOCK_CONFIG, row->config, wait_ms, error)
        || !passes_check(operation, error)) {
        return false;
    }
    /* Others can now name this operation. A stop must work without a journal too. */
    if (row->config != OPERATION_NONE) {
        open_journal(operation, NULL);
    }
    return (row->flags & OPERATION_UNLOCKED) != 0
           || ((!operation_ends_sync(row)
                || take(operation, LOCK_SYNC, OPERATION_SHARED, wait_ms, error))
               && take(operation, LOCK_GRAPH, row->graph, disks_ms, error)
               && (!operation_needs_replicas(row)
                   || take(operation, LOCK_REPLICAS, OPERATION_EXCLUSIVE, disks_ms, error)));
}

static bool
settle(Operation *operation, GError **error)
{
    const GuestCall *call = &operation->call;
    bool is_urgent = (operation->row->flags & OPERATION_URGENT) != 0;
    bool is_first = operation->has_taken[LOCK_CONFIG]
                    && operation->row->config == OPERATION_EXCLUSIVE && call->cfs != NULL;

    if (is_first && !is_urgent) {
        legacy_adopt(call);
    }
    if (!undo_dead(call, operation->row, false, error)) {
        return false;
    }
    if (is_first) {
        undo_stored(call, NULL, !is_urgent, NULL); /* the node reports what stays */
        call->undo->unlock_snapshot(call);
    }
    return true;
}

/* A start and a resume consult the table themselves: a hook script may provide the disks first, and
 * a resume has the row of a pause. So does replication, when it lists its volumes: a session must
 * be able to take over a mirror, and a job must record its failure. */
static DiskUse
use_of_disks(const OperationRow *row)
{
    static const DiskUse uses[OPERATION_KINDS] = {
        [OPERATION_HIBERNATE] = DISK_USE_COPY | DISK_USE_RUN,
        [OPERATION_CLONE_STOPPED] = DISK_USE_COPY,
        [OPERATION_MIGRATE] = DISK_USE_MIGRATION,
        [OPERATION_BACKUP] = DISK_USE_BACKUP,
        [OPERATION_TEMPLATE] = DISK_USE_COPY,
        [OPERATION_ROLLBACK] = DISK_USE_REMOVAL,
        [OPERATION_DESTROY] = DISK_USE_REMOVAL,
    };
    DiskUse use = uses[row - operation_row(0)];

    return use == 0 && (row->flags & OPERATION_NEEDS_DISKS) != 0 ? DISK_USE_COPY : use;
}

/* A start reports its disks itself, and a stop must not wait for a storage. */
static bool
may_change_disks(const Operation *operation)
{
    const OperationRow *row = operation->row;

    return operation->has_taken[LOCK_CONFIG] && row->config == OPERATION_EXCLUSIVE
           && operation->call.cfs != NULL && (row->flags & OPERATION_INTERNAL) == 0
           && row != operation_row(OPERATION_START) && row != operation_row(OPERATION_STOP);
}

/* @pushed: (transfer full) */
static Operation *
enter(Operation *pushed, int wait_ms, GError **error)
{
    g_autoptr(Operation) operation = pushed;
    bool replicates = (operation->row->flags & OPERATION_REPLICATES) != 0
                      || operation->row == operation_row(OPERATION_SYNC);
    DiskUse use = use_of_disks(operation->row);

    if (!undo_check_table(&operation->call, error)
        || (use != 0 && !disk_faults_check(&operation->call, use, error))
        || !take_locks(operation, wait_ms, error)
        || (replicates && !restore_guard_check_replication(&operation->call, error))
        || !settle(operation, error)
        || (operation->row->run_state == OPERATION_EXCLUSIVE
            && !take_run_state(operation, wait_ms, error))) {
        return NULL;
    }
    operation->may_change_disks = may_change_disks(operation);
    if (operation->may_change_disks) {
        disk_faults_follow(&operation->call, false);
    }
    operation_step(operation->call.vmid, operation->row->name, NULL);
    return g_steal_pointer(&operation);
}

Operation *
operation_begin_within(const GuestCall *call, OperationKind kind, int wait_ms, GError **error)
{
    return enter(push(call, kind), wait_ms, error);
}

Operation *
operation_begin_if(const GuestCall *call, OperationKind kind, OperationCheck check,
                   gconstpointer data, GError **error)
{
    Operation *operation = push(call, kind);

    operation->check = check;
    operation->check_data = data;
    return enter(operation, WAIT_MS, error);
}

Operation *
operation_begin(const GuestCall *call, OperationKind kind, GError **error)
{
    bool is_background = (operation_row(kind)->flags & OPERATION_REPLICATES) != 0;

    return operation_begin_within(call, kind, is_background ? BACKGROUND_WAIT_MS : WAIT_MS, error);
}

GuestFile *
operation_begin_read(const GuestCall *call, OperationKind kind, Operation **operation,
                     GError **error)
{
    *operation = operation_begin(call, kind, error);
    return *operation != NULL ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
}

Operation *
operation_try(uint32_t vmid)
{
    const Operation *outer = find_own(vmid);
    GuestCall call = outer != NULL ? outer->call : (GuestCall){ .vmid = vmid };

    if (outer != NULL && outer->root->access[LOCK_CONFIG] == OPERATION_SHARED) {
        return NULL;
    }
    g_autoptr(Operation) operation = push(&call, OPERATION_CLEANUP);
    return take(operation, LOCK_CONFIG, OPERATION_EXCLUSIVE, 0, NULL) ? g_steal_pointer(&operation)
                                                                      : NULL;
}

Operation *
operation_begin_recovery(const GuestCall *call)
{
    return push(call, OPERATION_RECOVER);
}

/* ------------------------------------------------------------------ effects */

bool
operation_record(uint32_t vmid, const Effect *effect, GError **error)
{
    Operation *operation = need_own(vmid, error);
    GuestProcess process;
    Effect entry = *effect;

    if (operation == NULL || !open_journal(operation, error)
        || (effect_is(effect, EFFECT_RUN_STATE) && !operation_lock_run_state(vmid, error))) {
        return false;
    }
    g_autofree char *run =
        guest_process(vmid, &process) ? guest_process_start_id(process.pid) : NULL;
    entry.run = effect->run != NULL ? effect->run : run;
    g_autoptr(Effect) stamped = stamp(owner_of(operation, effect), &entry);
    return journal_add(operation->root->journal, stamped, error);
}

static bool
matches(const Effect *effect, EffectKind kind, const char *subject)
{
    return effect->kind == kind && (subject == NULL || g_strcmp0(effect->subject, subject) == 0);
}

void
operation_forget(uint32_t vmid, EffectKind kind, const char *subject)
{
    Operation *operation = find_own(vmid);
    Journal *journal = operation != NULL ? operation->root->journal : NULL;

    for (guint i = journal != NULL ? journal->effects->len : 0; i-- > 0;) {
        if (matches(journal->effects->pdata[i], kind, subject)) {
            journal_remove(journal, journal->effects->pdata[i]);
        }
    }
    if (operation != NULL) {
        release_idle_run_state(operation, operation->root);
    }
}

/* Moves @effects to a journal without an owner: the node must not wait for this operation's end. */
static void
hand_over(Operation *root, GPtrArray *effects)
{
    Effect header = header_of(root);

    header.created = 0;
    g_autoptr(Journal) dead =
        effects->len > 0 ? journal_create(root->call.vmid, &header, NULL) : NULL;
    for (guint i = effects->len; dead != NULL && i-- > 0;) {
        if (journal_add(dead, effects->pdata[i], NULL)) {
            journal_remove(root->journal, effects->pdata[i]);
        }
    }
}

/* @kind: EFFECT_UNKNOWN for all that @operation owns */
static bool
undo_own(Operation *operation, EffectKind kind, const char *subject, GError **error)
{
    Operation *root = operation->root;
    g_autoptr(GPtrArray) chosen = g_ptr_array_new_with_free_func((GDestroyNotify)effect_free);
    g_autoptr(GPtrArray) staying = g_ptr_array_new();

    for (guint i = root->journal != NULL ? root->journal->effects->len : 0; i-- > 0;) {
        const Effect *effect = root->journal->effects->pdata[i];

        if (kind != EFFECT_UNKNOWN
                ? matches(effect, kind, subject)
                : operation == root || g_strcmp0(effect->owner, operation->owner) == 0) {
            g_ptr_array_add(chosen, effect_copy(effect)); /* undoing one may end another */
        }
    }
    for (guint i = 0; i < chosen->len; i++) {
        if (undo_effect(&operation->call, chosen->pdata[i], true,
                        staying->len == 0 ? error : NULL)) {
            journal_remove(root->journal, chosen->pdata[i]);
        } else {
            g_ptr_array_add(staying, chosen->pdata[i]);
        }
    }
    hand_over(root, staying);
    release_idle_run_state(operation, root);
    return staying->len == 0;
}

bool
operation_undo(uint32_t vmid, EffectKind kind, const char *subject, GError **error)
{
    Operation *operation = need_own(vmid, error);

    return operation != NULL && undo_own(operation, kind, subject, error);
}

/* ------------------------------------------------------------------ the exit */

void
operation_end(Operation *operation)
{
    g_autoptr(GError) in_qemu = NULL, stored = NULL;

    if (operation == NULL) {
        return;
    }
    const GuestCall *call = &operation->call;
    if (!undo_own(operation, EFFECT_UNKNOWN, NULL, &in_qemu)) {
        guest_say(call, "WARN: VM %u: %s; the node retries that", call->vmid, in_qemu->message);
    }
    if (operation->has_stored && !undo_stored(call, operation->owner, true, &stored)) {
        guest_say(call, "WARN: VM %u: %s", call->vmid, stored->message);
    }
    if (operation->may_change_disks) {
        disk_faults_follow(call, true);
    }
    /* The journal goes first: the next holder of a lock must not take this operation for alive. */
    if (operation == operation->root) {
        g_clear_pointer(&operation->journal, journal_close);
    }
    for (LockKind kind = LOCK_CONFIG; kind < LOCK_RUN_STATE; kind++) {
        if (operation->has_taken[kind] || operation == operation->root) {
            release(operation->root, kind);
        }
    }
    release_idle_run_state(operation->parent, operation->root);
    G_LOCK(running);
    running = g_list_remove(running, operation);
    G_UNLOCK(running);
    graph_permit_free(operation->permit);
    g_free(operation->owner);
    g_free(operation);
}
