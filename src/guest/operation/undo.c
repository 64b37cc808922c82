#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "guest/operation/operation_priv.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/process.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/wait.h"

/* When the effects that end with QEMU are undone: those of this process, and of dead operations. */

enum {
    CLAIM_MS = 15000,
    HELPER_TERM_MS = 2000,
    HELPER_KILL_MS = 4000,
    POLL_MS = 20,
};

/* ------------------------------------------------------------------ undoing one */

bool
undo_check_table(const GuestCall *call, GError **error)
{
    return call->undo != NULL
           || q_set_error(error, Q_ERROR_INTERNAL, "VM %u: an operation has no undo handlers",
                          call->vmid);
}

static char *
present_run(uint32_t vmid)
{
    GuestProcess process;

    return guest_process(vmid, &process) ? guest_process_start_id(process.pid) : NULL;
}

bool
undo_effect(const GuestCall *call, const Effect *effect, bool is_own, GError **error)
{
    g_autofree char *run = present_run(call->vmid);

    if (!guest_running(call->vmid) || g_strcmp0(run, effect->run) != 0) {
        return true;
    }
    if (guest_is_frozen(call->vmid)) { /* S56 */
        return q_set_error(error, Q_ERROR_BUSY, "the VM is suspended by HA");
    }
    if (effect->kind == EFFECT_UNKNOWN) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "a newer release has written its journal; install that release again, "
                           "or stop the VM: qm stop %u",
                           call->vmid);
    }
    if (!undo_check_table(call, error)) {
        return false;
    }
    UndoHandler handler = call->undo->rows[effect->kind].in_qemu;
    return handler == NULL || handler(&(Undo){ call, effect, is_own }, error);
}

/* ------------------------------------------------------------------ dead operations */

static guint
signal_session(const Effect *header, int number)
{
    g_autoptr(GArray) pids = q_dir_numbers("/proc", "");
    guint count = 0;

    for (guint i = 0; i < pids->len; i++) {
        pid_t pid = (pid_t)g_array_index(pids, uint32_t, i);
        uint64_t ticks = getsid(pid) == header->number ? q_process_start_ticks(pid) : 0;

        count += ticks >= (uint64_t)header->created && q_process_alive(pid, ticks)
                 && kill(pid, number) == 0;
    }
    return count;
}

/* The kernel sends SIGTERM only to a task's own children, which may ignore it. The session's ID is
 * not given to another process while the session has a member. */
static bool
end_helpers(const Effect *header, GError **error)
{
    const OperationRow *row = operation_row_named(header->operation);
    pid_t leader = (pid_t)header->number;
    int64_t began_ms = q_clock_mono_ms();
    QWait wait = q_wait_begin(HELPER_KILL_MS, POLL_MS);

    if (header->created == 0 || row == NULL || (row->flags & OPERATION_HAS_CHILDREN) != 0
        || q_process_alive(leader, q_process_start_ticks(leader))) {
        return true;
    }
    for (int number = SIGTERM; signal_session(header, number) > 0;) {
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_BUSY, "one of its helper processes does not exit");
        }
        number = q_clock_mono_ms() - began_ms > HELPER_TERM_MS ? SIGKILL : 0;
    }
    return true;
}

/* What another task has done with the VM since then stands. A VM under HA is the CRM's. */
static void
complete_reboot(const GuestCall *call, Journal *journal, const Effect *effect, Operation **config)
{
    g_autofree char *run = present_run(call->vmid);
    g_auto(GuestHa) ha = { 0 };
    g_autoptr(GError) missing = NULL;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, &missing);

    if ((run != NULL && g_strcmp0(run, effect->run) == 0 && q_clock_mono_ms() < effect->number)
        || (file == NULL && missing->code != Q_ERROR_NOT_FOUND) || !cfs_quorate(call->cfs, NULL)
        || !guest_ha_read(call->cfs, call->vmid, &ha, NULL)) {
        return;
    }
    journal_remove(journal, effect); /* first: the VM is not started twice */
    if (run == NULL && file != NULL && !ha.managed) {
        g_clear_pointer(config, operation_end);
        guest_say(call, "the reboot of VM %u was interrupted: starting it", call->vmid);
        call->undo->start_vm(call);
    }
}

static bool
concerns(const Journal *journal, const OperationRow *row, bool only_run_state)
{
    const OperationRow *dead = operation_row_named(journal->header->operation);
    bool found =
        row == NULL || (!only_run_state && (dead == NULL || operation_conflicts(row, dead)));

    for (guint i = 0; i < journal->effects->len; i++) {
        const Effect *effect = journal->effects->pdata[i];

        found =
            found
            || (only_run_state ? effect_is(effect, EFFECT_RUN_STATE) : effect_blocks(effect, row));
    }
    return found;
}

static bool
undo_journal(const GuestCall *call, Journal *journal, const OperationRow *row, GError **error)
{
    bool claimed = journal_claim(journal, row != NULL ? CLAIM_MS : 0), blocked = false;
    g_autoptr(Operation) recovery = operation_begin_recovery(call);

    if (claimed && journal->held && !end_helpers(journal->header, error)) {
        journal->held = false; /* the file stays */
        return false;
    }
    /* The ID of the empty session may be given to another process. */
    if (claimed && journal->held && journal->header->created != 0) {
        journal->header->created = 0;
        journal_add(journal, journal->header, NULL);
    }
    for (guint i = journal->effects->len; i-- > 0;) {
        const Effect *effect = journal->effects->pdata[i];
        bool needs_config = claimed && effect_is(effect, EFFECT_NEEDS_CONFIG);
        g_autoptr(Operation) config = needs_config ? operation_try(call->vmid) : NULL;
        g_autoptr(GError) cause = NULL;
        bool may_undo = claimed && (!needs_config || config != NULL);

        if (effect->kind == EFFECT_REBOOT) {
            if (row == NULL && may_undo) {
                complete_reboot(call, journal, effect, &config);
            }
        } else if (may_undo && undo_effect(call, effect, false, &cause)) {
            journal_remove(journal, effect);
        } else if (!blocked && (row != NULL ? effect_blocks(effect, row) : may_undo)) {
            blocked = !q_wrap_error(error, cause, Q_ERROR_BUSY, "%s",
                                    cause != NULL ? cause->message : "its cleanup is in progress");
        }
    }
    return !blocked;
}

bool
undo_dead(const GuestCall *call, const OperationRow *row, bool only_run_state, GError **error)
{
    g_autoptr(GPtrArray) journals = call->cfs != NULL ? journal_list(call->vmid) : NULL;
    bool done = true;

    for (guint i = 0; journals != NULL && i < journals->len; i++) {
        Journal *journal = journals->pdata[i];
        g_autoptr(GError) cause = NULL;

        if (journal->alive || !concerns(journal, row, only_run_state)) {
            continue;
        }
        g_autofree char *what = journal_describe(journal);
        bool had_effects = journal->effects->len > 0;
        if (!undo_journal(call, journal, row, &cause) && done
            && row != operation_row(OPERATION_STOP)) {
            done = q_wrap_error(error, cause, Q_ERROR_BUSY, "VM %u is not cleaned up after %s: %s",
                                call->vmid, what, cause->message);
        } else if (had_effects && journal->held && journal->effects->len == 0) {
            guest_say(call, "VM %u: cleaned up after %s, which was interrupted", call->vmid, what);
        }
    }
    return done;
}
