#include "guest/power/lifecycle.h"
#include <signal.h>
#include <unistd.h>
#include "guest/config/down.h"
#include "guest/core/pending.h"
#include "guest/core/qemu_args.h"
#include "guest/device/agent.h"
#include "guest/device/hook.h"
#include "guest/device/pci.h"
#include "guest/device/ports.h"
#include "guest/fault/disk_faults.h"
#include "guest/operation/copies.h"
#include "guest/operation/restore_guard.h"
#include "guest/operation/stored.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/power/restore_task.h"
#include "guest/qemu/changes.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/kill_mark.h"
#include "guest/qemu/poweroff.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/disks.h"
#include "storage/activation.h"
#include "storage/node/disk_fault_record.h"
#include "sys/clock.h"

#define STOP_S 60
#define SHUTDOWN_S 60
#define BOOT_S 120 /* younger than that, a guest may not listen yet */
#define PRESS_AGAIN_MS 5000
#define QUIT_MS 5000
#define ENDING_MS 2000 /* from the end of its monitors to that of the process */
#define TERM_MS 10000
#define POLL_MS 200
#define AGENT_MS 3000
#define STATUS_MS 3000
#define KILL_MS 3000

/* ------------------------------------------------------------------ after the end */

static bool
clear_record(const GuestCall *call, GError **error)
{
    g_auto(GuestRecord) record = { 0 };

    if (!guest_record_read(call->cfs, call->vmid, &record, error)) {
        return false;
    }
    bool is_ours = record.kind == GUEST_RECORD_OURS;
    if (is_ours && !guest_record_remove(call->cfs, call->vmid, record.start_id, error)) {
        if (guest_end_notice(call->vmid) == GUEST_END_REQUESTED) {
            guest_down_keep_stop(call->vmid, record.start_id);
        }
        return false;
    }
    guest_hook_end_run(call, is_ours);
    return true;
}

static char *
shared_memory(const GuestCall *call, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, vmid, NULL);

    return file != NULL ? guest_shared_memory(vmid, guest_config_main(file->config)) : NULL;
}

/* Memory that guests share is a file, and goes with the last of them. */
static void
remove_shared_memory(const GuestCall *call)
{
    g_autofree char *path = shared_memory(call, call->vmid);
    g_autoptr(GArray) vmids = path != NULL ? guest_list_running() : NULL;

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *other = vmid != call->vmid ? shared_memory(call, vmid) : NULL;

        if (g_strcmp0(other, path) == 0) {
            return;
        }
    }
    if (vmids != NULL) {
        unlink(path);
    }
}

void
guest_remove_traces(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;

    guest_ports_remove(call->vmid);
    guest_remove_run_files(call->vmid);
    if (!guest_pci_release("", call->vmid, &error)) {
        guest_say(call, "WARN: %s", error->message);
    }
    if (call->cfs != NULL) {
        g_autoptr(StorageSet) set = storage_set_read(call->cfs, NULL);

        remove_shared_memory(call);
        if (set != NULL) {
            storage_close(set, call->vmid);
        }
    }
}

bool
guest_finish(const GuestCall *call, GError **error)
{
    GuestProcess process;

    if (!gate_kill_guest(call->vmid, GUEST_PROOF_MS, error)) {
        return q_prefix_error(error, "VM %u: ", call->vmid);
    }
    /* A QEMU that was started outside of a gate is killed by its pid. */
    if (guest_process(call->vmid, &process)) {
        guest_process_signal(&process, SIGKILL);
        if (!guest_process_wait(&process, GUEST_PROOF_MS)) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "VM %u: process %d did not exit after SIGKILL", call->vmid,
                               process.pid);
        }
    }
    guest_remove_traces(call);
    if (call->cfs == NULL) {
        guest_say(call, "VM %u has stopped; this is recorded when the cluster is available again",
                  call->vmid);
        return true;
    }
    g_autoptr(GError) kept = NULL;
    if (!clear_record(call, &kept)) {
        /* The guest is dead all the same; the record only keeps others from starting it. */
        guest_say(call, "WARN: VM %u has stopped; recording that is retried within a minute: %s",
                  call->vmid, kept->message);
    }
    return true;
}

/* What waited for the next cold start takes effect when the guest has been stopped by us. */
static void
apply_pending(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, &error);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    GuestChange change = { .vmid = call->vmid, .freed = freed };

    if (file == NULL || guest_get(guest_config_main(file->config), "lock") != NULL) {
        return; /* moved away meanwhile, or in another's hands */
    }
    guest_pending_apply(file->config, &change);
    if (!operation_write(call, file, (OperationUpdate){ freed }, &error)) {
        guest_say(call, "WARN: pending changes wait for the next start: %s", error->message);
    }
}

/* ------------------------------------------------------------------ stop */

static bool
check_lock(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);

    return file != NULL && guest_file_check_power_lock(file, call->skiplock, error);
}

/* From polite to certain; returns when the process is gone or nothing more can be asked of it. */
static void
end_process(const GuestCall *call, const GuestProcess *process, int timeout_s)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QUIT_MS, &error);

    if (qmp != NULL && guest_changes_are_wanted(call->vmid)) {
        g_autofree char *status = qmp_status(qmp, STATUS_MS, NULL);

        /* This waits for no lock, and a stop goes on without the entry. */
        Q_BEST_EFFORT(
            operation_record(call->vmid, &(Effect){ EFFECT_PAUSED, .subject = status }, NULL));
        guest_changes_keep(qmp, call->vmid, process, timeout_s * 1000);
    }
    guest_start_unmark(call->vmid);
    if (qmp != NULL && qmp_do(qmp, "quit", NULL, QUIT_MS, &error)
        && guest_process_wait(process, timeout_s * 1000)) {
        return;
    }
    if (guest_process_wait(process, error != NULL ? ENDING_MS : 0)) {
        return; /* it had ended before it could answer */
    }
    guest_say(call, "VM quit failed (%s) - terminating now with SIGTERM",
              error != NULL ? error->message : "got timeout");
    guest_process_signal(process, SIGTERM);
    if (!guest_process_wait(process, TERM_MS)) {
        guest_say(call, "VM still running - terminating now with SIGKILL");
    }
}

/* @only: (nullable): the run that is meant: one that somebody has started since stays. */
static bool
stop_run(const GuestCall *call, const GuestProcess *only, GError **error)
{
    g_autoptr(Operation) operation = operation_begin(call, OPERATION_STOP, error);
    GuestProcess process;
    bool running = guest_process(call->vmid, &process);

    if (operation != NULL && running && only != NULL
        && (process.pid != only->pid || process.start_ticks != only->start_ticks)) {
        guest_say(call, "VM %u has stopped, and was started again by another task", call->vmid);
        return true;
    }
    if (operation == NULL || !check_lock(call, error)) {
        return false;
    }
    if (!guest_check_frozen_killable(call->vmid, error)) {
        return false;
    }
    guest_end_request(call->vmid);
    if (running && !guest_is_frozen(call->vmid)) {
        guest_hook(call, "pre-stop", NULL);
        end_process(call, &process, call->timeout_s > 0 ? call->timeout_s : STOP_S);
    }
    if (!guest_finish(call, error)) {
        return false;
    }
    if (running) {
        apply_pending(call);
    }
    if (call->cfs != nullptr) {
        guest_down_forget(call->cfs, call->vmid);
    }
    return true;
}

bool
guest_stop(const GuestCall *call, GError **error)
{
    operation_cancel_reboot(call->vmid);
    return stop_run(call, NULL, error);
}

bool
guest_kill(const GuestCall *call, GError **error)
{
    GuestProcess process;

    guest_end_request(call->vmid);
    if (guest_process(call->vmid, &process)) {
        guest_process_signal(&process, SIGKILL);
        guest_process_wait(&process, KILL_MS);
    }
    return guest_finish(call, error);
}

/* ------------------------------------------------------------------ shutdown */

static bool
press_power_button(const GuestCall *call, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);

    return qmp != NULL && qmp_do(qmp, "system_powerdown", NULL, QMP_COMMAND_MS, error);
}

/* By the agent if one answers, else by the power button. @file NULL: only the button. */
static bool
ask_to_shut_down(const GuestCall *call, const GuestFile *file, GError **error)
{
    if (file != NULL && guest_agent_is_enabled(guest_config_main(file->config))) {
        g_autoptr(JsonNode) sent =
            qmp_agent(call->vmid, "guest-shutdown", q_json_with_string("mode", "powerdown"), false,
                      AGENT_MS, NULL);
        if (sent != NULL) {
            return true;
        }
        guest_say(call, "the guest agent does not respond: using the power button");
    }
    return press_power_button(call, error);
}

static int
shutdown_timeout_s(const GuestCall *call, const GuestFile *file)
{
    g_autoptr(QPropertyString) startup =
        guest_get_properties(guest_config_main(file->config), "startup", NULL);

    if (call->timeout_s > 0) {
        return call->timeout_s;
    }
    return startup != NULL ? q_property_int(startup, "down", SHUTDOWN_S) : SHUTDOWN_S;
}

/*
 * QEMU stays after the guest has powered off (-no-shutdown), until it is told to quit. A system
 * that is still booting misses the button, as on real machines: without another press it would run
 * into the timeout, and be killed.
 */
static bool
wait_for_power_off(const GuestCall *call, const GuestProcess *process, int timeout_s)
{
    int64_t deadline_ms = q_clock_mono_ms() + (int64_t)timeout_s * 1000;
    int64_t press_ms = q_clock_mono_ms() + PRESS_AGAIN_MS;

    do {
        if (process->uptime_s < BOOT_S && q_clock_mono_ms() >= press_ms) {
            press_power_button(call, NULL);
            press_ms = q_clock_mono_ms() + PRESS_AGAIN_MS;
        }
        if (guest_process_wait(process, POLL_MS)) {
            return true;
        }
        g_autofree char *status = guest_qmp_status(call->vmid, NULL);
        if (g_strcmp0(status, "shutdown") == 0) {
            return true;
        }
    } while (q_clock_mono_ms() < deadline_ms);
    return false;
}

bool
guest_power_off(const GuestCall *call, const GuestFile *file, int timeout_s, GError **error)
{
    GuestProcess process;

    if (!guest_process(call->vmid, &process)) {
        return true;
    }
    guest_poweroff_request(call->vmid, &process, timeout_s);
    return ask_to_shut_down(call, file, error)
           && (wait_for_power_off(call, &process, timeout_s)
               || q_set_error(error, Q_ERROR_TIMEOUT, "got timeout"));
}

/* A VM that a snapshot, backup or replication run has paused can shut down once it is resumed.
 * Returns: (transfer full) (nullable) */
static char *
status_after_pause(uint32_t vmid, int64_t deadline_ms)
{
    for (;; g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND)) {
        bool was_paused = operation_has_paused(vmid);
        g_autofree char *status = guest_qmp_status(vmid, NULL);

        if ((status != NULL && q_is_word_of("running shutdown stopped", status))
            || !(was_paused || operation_has_paused(vmid)) || q_clock_mono_ms() >= deadline_ms) {
            return g_steal_pointer(&status);
        }
    }
}

static bool
shut_down(const GuestCall *call, bool force_stop, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autofree char *status = NULL;
    GuestProcess process;

    if (file == NULL || !guest_file_check_power_lock(file, call->skiplock, error)) {
        return false;
    }
    if (!guest_process(call->vmid, &process)) {
        return guest_stop(call, error);
    }
    int timeout_s = shutdown_timeout_s(call, file);
    int64_t began_ms = q_clock_mono_ms();
    status = status_after_pause(call->vmid, began_ms + timeout_s * 1000L);
    timeout_s -= (int)((q_clock_mono_ms() - began_ms) / 1000);
    if (g_strcmp0(status, "paused") == 0 || g_strcmp0(status, "suspended") == 0) {
        return force_stop ? guest_stop(call, error)
                          : q_set_error(error, Q_ERROR_BUSY, "VM is paused - cannot shutdown");
    }
    /* The wait is without the lock, so that a stop can overtake it. */
    if (g_strcmp0(status, "shutdown") != 0) {
        g_autoptr(GError) failed = NULL;

        if (!guest_power_off(call, file, timeout_s, &failed)) {
            if (!force_stop) {
                return q_wrap_error(error, failed, Q_ERROR_TIMEOUT, "VM quit/powerdown failed - %s",
                                    failed->message);
            }
            guest_say(call, "VM quit/powerdown failed - terminating now");
        }
    }
    GuestCall stop = *call;
    stop.timeout_s = 0;
    return stop_run(&stop, &process, error);
}

bool
guest_shutdown(const GuestCall *call, bool force_stop, GError **error)
{
    operation_cancel_reboot(call->vmid);
    return shut_down(call, force_stop, error);
}

bool
guest_check_can_reboot(uint32_t vmid, GError **error)
{
    const char *copy = copies_find(vmid, COPY_BLOCKS_REBOOT);

    return copy == NULL
           || q_set_error(error, Q_ERROR_BUSY,
                          "VM %u is busy with %s: try again when that has finished", vmid, copy);
}

static bool
start_again(const GuestCall *call, GError **error)
{
    g_autoptr(GError) failure = nullptr;

    if (guest_start(call, &failure)) {
        return true;
    }
    guest_down_note_start(call->cfs, call->vmid, failure->message);
    return q_propagate_error(error, &failure);
}

bool
guest_reboot(const GuestCall *call, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_REBOOT, &operation, error);
    GuestCall start = *call;

    if (file == NULL || !guest_check_can_reboot(call->vmid, error)) {
        return false;
    }
    Effect reboot = { EFFECT_REBOOT,
                      .number = q_clock_mono_ms() + shutdown_timeout_s(call, file) * 1000L };
    start.timeout_s = 0;
    return (!guest_running(call->vmid) || operation_record(call->vmid, &reboot, error))
           && shut_down(call, false, error)
           && (operation_has_effect(call->vmid, EFFECT_REBOOT)
               || q_set_error(
                   error, Q_ERROR_CONFLICT,
                   "another task has stopped or migrated VM %u meanwhile: not starting it again",
                   call->vmid))
           && start_again(&start, error);
}

/* ------------------------------------------------------------------ reset, pause, resume */

static bool
tell_qemu(const GuestCall *call, const char *command, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);

    return qmp != NULL && qmp_do(qmp, command, NULL, QMP_COMMAND_MS, error);
}

/* A reset leaves a halted QEMU in the state "prelaunch", in which it looks like an unfinished
 * start. The end of the operation takes it from there to the recorded state. */
bool
guest_reset(const GuestCall *call, GError **error)
{
    g_autoptr(Operation) operation =
        check_lock(call, error) ? operation_begin(call, OPERATION_RESET, error) : NULL;
    g_autofree char *before =
        operation != NULL && guest_check_recorded(call->cfs, call->vmid, error)
            ? guest_qmp_status(call->vmid, error)
            : NULL;
    Effect reset = { EFFECT_RESET,
                     .subject = g_strcmp0(before, "paused") == 0 ? before : "running" };

    return before != NULL
           && (g_str_equal(before, "running") || g_str_equal(before, "paused")
               || disk_faults_check(call, DISK_USE_RUN, error))
           && operation_record(call->vmid, &reset, error) && tell_qemu(call, "system_reset", error)
           && operation_undo(call->vmid, EFFECT_RESET, NULL, error);
}

static bool
is_backed_up(const GuestFile *file)
{
    return g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "backup") == 0;
}

/* A backup reads the disks: whether the guest goes on meanwhile is all the same to it. The run
 * state is not locked until a start has let the VM run (G1). */
static Operation *
begin_pause(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(Operation) operation =
        file != NULL
                && guest_file_check_power_lock(file, call->skiplock || is_backed_up(file), error)
            ? operation_begin(call, OPERATION_PAUSE, error)
            : NULL;

    return operation != NULL && guest_check_recorded(call->cfs, call->vmid, error)
               ? g_steal_pointer(&operation)
               : NULL;
}

bool
guest_pause(const GuestCall *call, GError **error)
{
    g_autoptr(Operation) operation = begin_pause(call, error);

    if (operation == NULL || !tell_qemu(call, "stop", error)) {
        return false;
    }
    disk_mark_set(call->vmid, DISK_MARK_PAUSED, NULL); /* the pause is this caller's now */
    return true;
}

/* A guest that sleeps does not heed `cont`; one that has powered off has nothing to go on with. */
bool
guest_resume(const GuestCall *call, GError **error)
{
    g_autofree char *status = guest_qmp_status(call->vmid, NULL);

    if (g_strcmp0(status, "running") == 0) {
        disk_mark_set(call->vmid, DISK_MARK_PAUSED, NULL);
        return true;
    }
    g_autoptr(Operation) operation =
        disk_faults_check(call, DISK_USE_RUN, error) && restore_task_remount(call, error)
            ? begin_pause(call, error)
            : NULL;
    if (operation == NULL) {
        return false;
    }
    g_free(status);
    status = guest_qmp_status(call->vmid, NULL);
    if (g_strcmp0(status, "suspended") == 0) {
        return tell_qemu(call, "system_wakeup", error);
    }
    if ((g_strcmp0(status, "shutdown") == 0 && !tell_qemu(call, "system_reset", error))
        || !tell_qemu(call, "cont", error)) {
        return false;
    }
    disk_mark_set(call->vmid, DISK_MARK_PAUSED, NULL);
    return true;
}

bool
guest_runs_for_backup(const GuestCall *call)
{
    g_autoptr(GuestFile) file =
        guest_running(call->vmid) ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;

    return file != NULL && is_backed_up(file);
}
