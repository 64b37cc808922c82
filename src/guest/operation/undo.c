#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "guest/agent.h"
#include "guest/copy.h"
#include "guest/frozen.h"
#include "guest/migrate/migrate_priv.h"
#include "guest/onboot.h"
#include "guest/operation/filter.h"
#include "guest/operation/mirror.h"
#include "guest/operation/operation_priv.h"
#include "guest/plug.h"
#include "sys/clock.h"
#include "sys/process.h"

/* Effects that end with QEMU: how the run state is changed, and how each effect is undone. */

enum {
    AGENT_MS = 3000,
    THAW_AGAIN_MS = 1500,
    THAW_FOR_S = 3600, /* the guest may have booted without an agent since */
    MONITOR_MS = 30000,
    CLAIM_MS = 15000,
    HELPER_TERM_MS = 2000,
    HELPER_KILL_MS = 4000,
    POLL_MS = 20,
};

/* ------------------------------------------------------------------ pause and freeze */

/* The status is read under the lock, when no other operation can have paused the VM. */
static char *
record_run_state(uint32_t vmid, EffectKind kind, GError **error)
{
    g_autoptr(Qmp) qmp =
        operation_lock_run_state(vmid, error) ? qmp_connect(vmid, MONITOR_MS, error) : NULL;
    g_autofree char *status = qmp != NULL ? qmp_status(qmp, QMP_COMMAND_MS, error) : NULL;

    g_clear_pointer(&qmp, qmp_free);
    return status != NULL && operation_record(vmid, &(Effect){ kind, .subject = status }, error)
               ? g_steal_pointer(&status)
               : NULL;
}

bool
operation_record_run_state(uint32_t vmid, EffectKind kind, GError **error)
{
    g_autofree char *status = record_run_state(vmid, kind, error);

    return status != NULL;
}

bool
operation_pause(uint32_t vmid, GError **error)
{
    g_autofree char *status = record_run_state(vmid, EFFECT_PAUSED, error);

    if (g_strcmp0(status, "running") != 0) {
        return status != NULL;
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, error);
    return qmp != NULL && qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, error);
}

bool
operation_freeze(uint32_t vmid, int wait_ms, GError **error)
{
    g_autoptr(JsonNode) status =
        operation_lock_run_state(vmid, error)
            ? qmp_agent(vmid, "guest-fsfreeze-status", NULL, true, AGENT_MS, error)
            : NULL;

    if (status == NULL) {
        return false;
    }
    if (!JSON_NODE_HOLDS_VALUE(status) || g_strcmp0(json_node_get_string(status), "thawed") != 0) {
        return q_set_error(error, Q_ERROR_BUSY, "they were already frozen");
    }
    g_autoptr(JsonNode) frozen =
        operation_record(vmid, &(Effect){ .kind = EFFECT_FROZEN }, error)
            ? qmp_agent(vmid, "guest-fsfreeze-freeze", NULL, true, wait_ms, error)
            : NULL;
    return frozen != NULL;
}

bool
operation_resume(uint32_t vmid, GError **error)
{
    bool resumed = operation_undo(vmid, EFFECT_PAUSED, NULL, error);

    return operation_undo(vmid, EFFECT_FROZEN, NULL, resumed ? error : NULL) && resumed;
}

/* ------------------------------------------------------------------ undoing one */

static bool
check_quorum(const GuestCall *call, GError **error)
{
    return cfs_quorate(call->cfs, NULL) || q_set_error(error, Q_ERROR_NO_QUORUM, "no quorum");
}

static bool
cancel_stream(Qmp *qmp, GError **error)
{
    MigrationProgress progress = { 0 };

    if (!migrate_query(qmp, &progress, error)) {
        return false;
    }
    bool is_active = progress.qemu == MIGRATION_QEMU_ACTIVE
                     || progress.qemu == MIGRATION_QEMU_PRE_SWITCHOVER
                     || progress.qemu == MIGRATION_QEMU_DEVICE;
    migration_progress_clear(&progress);
    return !is_active || qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, error);
}

static bool
restore_run_state(const GuestCall *call, const Effect *effect, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);
    g_autofree char *status =
        qmp != NULL && (effect->kind != EFFECT_STREAMED || cancel_stream(qmp, error))
            ? qmp_status(qmp, QMP_COMMAND_MS, error)
            : NULL;
    unsigned steps = status != NULL ? effect_run_state_steps(effect, status) : 0;

    return status != NULL && ((steps & EFFECT_CONTINUE) == 0 || qmp_let_run(qmp, error))
           && ((steps & EFFECT_STOP) == 0 || qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, error));
}

/* S49: the VM continues only if it is still this node's. Once hibernated, it does not at all. */
static bool
undo_stream(const GuestCall *call, const Effect *effect, bool is_own, GError **error)
{
    /* A snapshot sends the memory to no other node, and its lock word is committed. */
    bool is_local = is_own && g_str_has_prefix(effect->operation, "snapshot");

    if (!is_local && !(check_quorum(call, error) && guest_suspend_settle(call, error))) {
        return false;
    }
    return !guest_running(call->vmid)
           || ((is_local || guest_check_recorded(call->cfs, call->vmid, error))
               && restore_run_state(call, effect, error));
}

/* The entry stays until the agent has confirmed: one that is still freezing hears nothing. */
static bool
thaw(const GuestCall *call, const Effect *effect, bool is_own, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonNode) thawed = qmp_agent(call->vmid, "guest-fsfreeze-thaw", NULL, true,
                                           is_own ? GUEST_AGENT_MS : THAW_AGAIN_MS, &cause);

    if (thawed == NULL && q_clock_wall_s() - effect->time_s > THAW_FOR_S) {
        guest_say(call, "WARN: VM %u may still be frozen: qm guest cmd %u fsfreeze-thaw",
                  call->vmid, call->vmid);
        return true;
    }
    return thawed != NULL
           || q_wrap_error(error, cause, Q_ERROR_UNREACHABLE,
                           "the file systems are thawed when the agent responds again: %s",
                           cause->message);
}

/* A QEMU that has never run is killed, unless it has the only copy of the VM's memory. */
static bool
undo_start(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file =
        check_quorum(call, error) ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
    g_autofree char *status = file != NULL ? guest_qmp_status(call->vmid, NULL) : NULL;

    if (file == NULL || g_strcmp0(status, "running") == 0) {
        return file != NULL;
    }
    guest_say(call, "the start of VM %u was interrupted", call->vmid);
    if (g_strcmp0(status, "paused") != 0
        || g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "suspended") == 0) {
        return guest_kill(call, error);
    }
    return guest_check_recorded(call->cfs, call->vmid, error)
           && restore_run_state(call, &(Effect){ EFFECT_PAUSED, .subject = "running" }, error);
}

static bool
remove_filter(const GuestCall *call, const char *subject, GError **error)
{
    if (g_strcmp0(subject, MIRROR_MIGRATION) == 0) {
        return mirror_abort(call->vmid, MIRROR_MIGRATION "-", error)
               || q_prefix_error(error, "cannot remove the mirrors of a migration: ");
    }
    return live_release_all(
               call, g_strcmp0(subject, "backup") == 0 ? LIVE_BACKUP : LIVE_REPLICATION, error)
           || q_prefix_error(error, "cannot remove a copy-before-write filter: ");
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
    bool done = true;

    if (!guest_running(call->vmid) || g_strcmp0(run, effect->run) != 0) {
        return true;
    }
    if (guest_is_frozen(call->vmid)) { /* S56 */
        return q_set_error(error, Q_ERROR_BUSY, "the VM is suspended by HA");
    }
    switch (effect->kind) {
    case EFFECT_UNKNOWN:
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "a newer release has written its journal; install that release again, "
                           "or stop the VM: qm stop %u",
                           call->vmid);
    case EFFECT_STARTED:
        done = undo_start(call, error);
        break;
    case EFFECT_PAUSED:
    case EFFECT_RESET:
        done =
            restore_run_state(call, effect, error) || q_prefix_error(error, "cannot resume it: ");
        break;
    case EFFECT_STREAMED:
        done =
            undo_stream(call, effect, is_own, error) || q_prefix_error(error, "cannot resume it: ");
        break;
    case EFFECT_FROZEN:
        done = thaw(call, effect, is_own, error);
        break;
    case EFFECT_FILTER:
        done = remove_filter(call, effect->subject, error);
        break;
    case EFFECT_MIRROR:
        done = guest_mirror_settle(call, effect, error)
               || q_prefix_error(error, "cannot end the copy of a disk: ");
        break;
    case EFFECT_PLUGGED:
        done = (check_quorum(call, error) && guest_plug_complete(call, effect->subject, error))
               || q_prefix_error(error, "cannot complete the change of %s: ", effect->subject);
        break;
    default:
        break;
    }
    return done;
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

    if (header->created == 0 || row == NULL || (row->flags & OPERATION_HAS_CHILDREN) != 0
        || q_process_alive(leader, q_process_start_ticks(leader))) {
        return true;
    }
    for (int number = SIGTERM; signal_session(header, number) > 0; g_usleep(POLL_MS * 1000UL)) {
        if (q_clock_mono_ms() - began_ms > HELPER_KILL_MS) {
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
        guest_start_by_task(call->cfs, call->vmid);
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
