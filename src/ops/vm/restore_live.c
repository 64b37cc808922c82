#include "ops/vm/restore_live.h"
#include <string.h>
#include "backup/extract.h"
#include "backup/restic/reader.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/disk/restore_copy.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle.h"
#include "guest/power/restore_task.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/restore_mount.h"
#include "ops/vm/config.h"
#include "ops/vm/destroy.h"
#include "storage/restic/backups.h"
#include "storage/restic/rehearsals.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/memory.h"
#include "sys/space.h"
#include "sys/stop.h"
#include "sys/wait.h"
#include "task/task.h"

enum {
    WORKER_WAIT_MS = 10000, /* the task of a VM that has just stopped ends within this time */
    CONTINUE_WAIT_MS = 1000,
    HA_START_MS = 5 * 60 * 1000,
    POLL_MS = 250,
    PING_MS = 2000,
};

/* ------------------------------------------------------------------ for both kinds */

static bool
commit_vm(Ops *ops, VmRestorePlan *plan, int64_t kib_s, GError **error)
{
    g_autoptr(LiveRestore) live = live_restore_new(plan->args.vmid, ops->node);

    live->backup = g_strdup(plan->args.archive);
    live->repository = g_strdup(restic_reader_repository(backup_archive_restic(plan->archive)));
    live->kib_s = kib_s;
    live->is_rehearsal = plan->args.rehearses;
    plan->live = live;
    bool done = vm_restore_run(ops, plan, 0, error);
    plan->live = NULL;
    restore_task_reset_backoff(plan->args.vmid);
    return done;
}

void
vm_restore_warn_of_loss(Ops *ops, const GuestFile *file, bool destroys)
{
    if (g_strcmp0(guest_get(guest_config_main(file->config), "lock"), GUEST_LOCK_LIVE_RESTORE)
        == 0) {
        ops_warn(ops,
                 "giving up the live restore of VM %u: what it has written since that began is "
                 "lost; the backup is kept, and any disks that it has replaced %s",
                 file->vmid, destroys ? "are deleted" : "stay as unused disks");
    }
}

/* `restic mount` does not report why a read has failed. The reader tells damage from an outage and
 * records it, so that no later backup builds on it. */
static void
examine_backup(Ops *ops, uint32_t vmid, const char *backup, const GError *failure)
{
    g_autofree char *path = live_restore_run_path(vmid, "examination");
    g_autoptr(QFileLock) lock =
        failure->code == Q_ERROR_IO ? q_file_lock(path, 0, nullptr) : nullptr;
    g_autoptr(StorageSet) set =
        lock != nullptr ? storage_set_read(ops_cfs(ops, nullptr), nullptr) : nullptr;
    g_autoptr(StorageVolume) volume =
        set != nullptr ? storage_volume_stat(set, backup, nullptr) : nullptr;
    g_autoptr(GError) cause = nullptr;

    if (volume == nullptr || restic_backup_of(volume)->verification.failed) {
        return;
    }
    ops_log(ops, "checking the backup for damage after this error: %s", failure->message);
    /* A rehearsal writes to the storage only if there is damage to record. */
    g_autoptr(BackupArchive) archive = backup_archive_open_unlocked(set, backup, nullptr);
    if (archive != nullptr
        && backup_extract(archive, &(BackupExtract){ .say = ops_say, .data = ops }, nullptr)) {
        ops_log(ops, "the backup is intact");
    } else if (!vm_restore_verify(ops, backup, 0, false, &cause)) {
        ops_log(ops, "%s", cause->message);
    }
}

/* ------------------------------------------------------------------ a live restore */

static bool
has_started(uint32_t vmid)
{
    return guest_running(vmid) && !operation_has_journal(vmid, OPERATION_START);
}

static bool
start_vm(const GuestCall *guest, GError **error)
{
    g_auto(GuestHa) ha = { 0 };
    QWait wait = q_wait_begin(HA_START_MS, POLL_MS);

    if (!guest_ha_read(guest->cfs, guest->vmid, &ha, error)) {
        return false;
    }
    if (!ha.managed) {
        return guest_start(guest, error);
    }
    if (!guest_ha_request(guest->cfs, guest->vmid, "started", error)) {
        return false;
    }
    guest_say(guest, "waiting until HA has started VM %u", guest->vmid);
    while (!has_started(guest->vmid)) {
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "HA has not started it: see ha-manager "
                               "explain");
        }
    }
    return true;
}

/* @worker: is released after a failure, so that the next attempt need not wait for this task */
static bool
copy_disks(Ops *ops, const GuestCall *guest, const char *backup, QFileLock **worker, GError **error)
{
    g_autoptr(GError) cause = nullptr;

    if (!restore_copy_run(guest, &cause)) {
        g_clear_pointer(worker, q_file_unlock);
        examine_backup(ops, guest->vmid, backup, cause);
        q_propagate_error(error, &cause);
        return q_prefix_error(error, "the live restore of VM %u is not complete: ", guest->vmid);
    }
    ops_log(ops, "restored VM %u", guest->vmid);
    return true;
}

bool
vm_restore_live(Ops *ops, VmRestorePlan *plan, int64_t kib_s, GError **error)
{
    uint32_t vmid = plan->args.vmid;
    g_autoptr(GError) cause = NULL;
    GuestCall guest;
    g_autoptr(QFileLock) worker = ops_guest_call(ops, vmid, &guest, error)
                                      ? live_restore_lock(vmid, WORKER_WAIT_MS, error)
                                      : NULL;

    if (worker == NULL || !commit_vm(ops, plan, kib_s, error)) {
        return false;
    }
    bool is_running = start_vm(&guest, &cause);
    g_clear_pointer(&plan->archive, backup_archive_close); /* its lock has covered the mount */
    if (!is_running) {
        return q_wrap_error(error, cause, cause->code,
                            "cannot start VM %u: %s; its next start continues the live restore, or "
                            "restore it again with force",
                            vmid, cause->message);
    }
    ops_log(ops, "VM %u is running from the backup: copying its disks", vmid);
    return copy_disks(ops, &guest, plan->args.archive, &worker, error);
}

/* ------------------------------------------------------------------ a rehearsal */

static bool
remove_rehearsal(Ops *ops, const GuestCall *guest, GError **error)
{
    VmDestroy destroy = { .vmid = guest->vmid, .purge = true, .is_rehearsal = true };
    g_autoptr(Operation) operation = operation_begin(guest, OPERATION_STOP, error);

    if (operation == NULL) {
        return false;
    }
    /* A user may have destroyed or replaced it. */
    g_autoptr(GuestFile) file = guest_file_read(guest->cfs, NULL, guest->vmid, NULL);
    const char *lock = file != NULL ? guest_get(guest_config_main(file->config), "lock") : NULL;
    if (lock == NULL || !q_is_word_of(GUEST_LOCK_REHEARSAL " destroyed", lock)) {
        return true;
    }
    if (!guest_kill(guest, error)) {
        return false;
    }
    restore_mount_stop(guest->vmid);
    if (!vm_destroy(ops, &destroy, error)) {
        return false;
    }
    ops_log(ops, "removed the temporary VM %u", guest->vmid);
    return true;
}

static bool
check_rehearsal(const LiveRestore *restore, GError **error)
{
    uint32_t vmid = restore->vmid;
    g_autofree char *status = guest_qmp_status(vmid, NULL);
    g_autofree char *complaint = restore_mount_complaint(vmid);

    if (status != NULL && q_is_word_of("stopped shutdown guest-panicked internal-error", status)) {
        return q_set_error(error, Q_ERROR_IO, "the VM has stopped (%s)", status);
    }
    if (!q_space_check(restore->directory, 1, 0, error)) {
        return q_prefix_error(error, "no space for the VM's writes: ");
    }
    if (restore->drives->len > 0 && !restore_mount_is_attached(vmid)) {
        return q_set_error(error, Q_ERROR_IO, "restic mount has exited%s", complaint);
    }
    return g_strcmp0(status, "io-error") != 0
           || q_set_error(error, Q_ERROR_IO,
                          "the VM cannot read its disk%s; the backup is damaged or its storage has "
                          "failed: run pvesm verify %.*s --full 1",
                          complaint, (int)strcspn(restore->backup, ":"), restore->backup);
}

static bool
wait_for_agent(const GuestCall *guest, int64_t timeout_s, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(guest->cfs, NULL, guest->vmid, error);
    g_autoptr(LiveRestore) restore = NULL;
    QWait wait = q_wait_begin(timeout_s * 1000, POLL_MS);
    g_autoptr(GError) cause = NULL;

    if (file == NULL || !live_restore_find(guest->cfs, file, &restore, error)) {
        return false;
    }
    if (restore == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the VM was replaced");
    }
    wait.stop_on_signal = true;
    do {
        g_autoptr(JsonNode) pong = qmp_agent(guest->vmid, "guest-ping", NULL, true, PING_MS, NULL);

        if (pong != NULL || !check_rehearsal(restore, error)) {
            return pong != NULL;
        }
    } while (q_wait_pause(&wait, &cause));
    g_autofree char *complaint = restore_mount_complaint(guest->vmid);
    return cause->code != Q_ERROR_TIMEOUT
               ? q_propagate_error(error, &cause)
               : q_set_error(error, Q_ERROR_TIMEOUT,
                             "the guest agent did not respond within %" G_GINT64_FORMAT
                             " s%s; check that the guest has qemu-guest-agent, and that the backup "
                             "storage responds",
                             timeout_s, complaint);
}

/* A rehearsal must not cost a real VM its memory. */
static bool
check_memory(const VmRestorePlan *plan, GError **error)
{
    int64_t needed_mib = guest_config_memory_mib(plan->section);
    g_autofree char *meminfo = q_file_read_or_empty("/proc/meminfo");
    int64_t free_mib = q_memory_available_bytes(meminfo) / (1 << 20);

    return needed_mib <= free_mib
           || q_set_error(error, Q_ERROR_FULL,
                          "the rehearsal needs %" G_GINT64_FORMAT " MiB of memory, and this node "
                          "has %" G_GINT64_FORMAT " MiB free: run it on another node",
                          needed_mib, free_mib);
}

/* Other VMs may not have touched all of their memory yet. */
static void
prefer_for_oom_killer(uint32_t vmid)
{
    GuestProcess process;

    if (guest_process(vmid, &process)) {
        g_autofree char *path = g_strdup_printf("/proc/%d/oom_score_adj", (int)process.pid);

        g_file_set_contents_full(path, "1000", -1, G_FILE_SET_CONTENTS_NONE, 0, NULL);
    }
}

static bool
boot(Ops *ops, const GuestCall *guest, int64_t timeout_s, GError **error)
{
    int64_t began_ms = q_clock_mono_ms();

    if (!guest_start(guest, error)) {
        return false;
    }
    prefer_for_oom_killer(guest->vmid);
    ops_log(ops, "the temporary VM %u is running: waiting for its guest agent", guest->vmid);
    if (!wait_for_agent(guest, timeout_s, error)) {
        return false;
    }
    ops_log(ops, "the guest agent responded after %.1f s",
            (double)(q_clock_mono_ms() - began_ms) / 1000);
    return true;
}

bool
vm_rehearse(Ops *ops, VmRestorePlan *plan, int64_t timeout_s, GError **error)
{
    uint32_t vmid = plan->args.vmid;
    g_autoptr(GError) failure = NULL, leftover = NULL;
    GuestCall guest;

    if (!ops_guest_call(ops, vmid, &guest, error) || !check_memory(plan, error)) {
        return false;
    }
    g_autoptr(QFileLock) worker = live_restore_lock(vmid, WORKER_WAIT_MS, &failure);
    if (worker == NULL) {
        return q_wrap_error(error, failure,
                            failure->code == Q_ERROR_BUSY ? Q_ERROR_EXISTS : (QError)failure->code,
                            "%s", failure->message);
    }
    q_stop_hold();
    bool exists = commit_vm(ops, plan, 0, error);
    bool has_passed = exists && boot(ops, &guest, timeout_s, &failure);
    if (exists && !remove_rehearsal(ops, &guest, &leftover)) {
        ops_warn(ops, "cannot remove the temporary VM %u, the node retries: %s", vmid,
                 leftover->message);
    }
    /* The task's log has the result too. A cluster shutdown says nothing about the backup. */
    if (exists && (has_passed || guest_check_no_cluster_shutdown("start", vmid, NULL))) {
        Q_BEST_EFFORT(restic_rehearsal_record(guest.cfs, plan->args.archive, has_passed,
                                              task_own_upid(), NULL));
    }
    q_stop_release();
    if (has_passed) {
        ops_log(ops, "the rehearsal of '%s' has passed", plan->args.archive);
    } else if (exists) {
        g_clear_pointer(&worker, q_file_unlock);
        examine_backup(ops, vmid, plan->args.archive, failure);
        q_wrap_error(error, failure, Q_ERROR_IO, "the rehearsal of '%s' has failed: %s",
                     plan->args.archive, failure->message);
    }
    return has_passed;
}

/* ------------------------------------------------------------------ after an interruption */

bool
vm_restore_continue(Ops *ops, uint32_t vmid, GError **error)
{
    GuestCall guest;

    if (!ops_guest_call(ops, vmid, &guest, error)) {
        return false;
    }
    g_autoptr(QFileLock) worker = live_restore_lock(vmid, CONTINUE_WAIT_MS, NULL);
    if (worker == NULL) {
        ops_log(ops, "another task is restoring VM %u", vmid);
        return true;
    }
    if (live_restore_is_rehearsal(guest.cfs, vmid)) {
        ops_log(ops, "the rehearsal with VM %u was interrupted", vmid);
        return remove_rehearsal(ops, &guest, error);
    }
    g_autoptr(GuestFile) file = guest_file_read(guest.cfs, NULL, vmid, error);
    g_autoptr(LiveRestore) restore = NULL;
    if (file == NULL || !live_restore_find(guest.cfs, file, &restore, error)) {
        return false;
    }
    if (restore == NULL) {
        ops_log(ops, "VM %u has no unfinished live restore", vmid);
        return true;
    }
    ops_log(ops, "continuing the live restore of VM %u", vmid);
    return copy_disks(ops, &guest, restore->backup, &worker, error);
}
