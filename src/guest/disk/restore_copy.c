#include "guest/disk/restore_copy.h"
#include <string.h>
#include <unistd.h>
#include "guest/core/restore_lock.h"
#include "guest/core/round_trip.h"
#include "guest/core/volumes.h"
#include "guest/disk/copy.h"
#include "guest/disk/copy_job.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/disk/restore_graph.h"
#include "guest/qemu/mirror.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/volume/restore_mount.h"
#include "storage/restic/shared_lock.h"
#include "sys/clock.h"
#include "sys/progress.h"
#include "sys/space.h"
#include "sys/stop.h"
#include "sys/wait.h"

enum {
    POLL_MS = 100,
    CHECK_MS = 2000,     /* of the free space and the VM's status */
    ATTEMPTS_MAX = 4,    /* for one drive; each further one begins with a new mount */
    EXIT_MS = 3000,      /* from the end of QEMU's monitor to that of its process */
    BUFFER_KIB = 1 << 10 /* with a low limit, QEMU sleeps after copying this much */
};

typedef struct {
    const GuestCall *call;
    const LiveRestore *restore;
    StorageSet *set;
    const GuestSection *section;
    bool is_paused;   /* by this task, because the overlays have no space */
    bool has_warned;  /* of an I/O error of the VM */
    bool has_remount; /* after a read error */
    bool may_retry;   /* the last failure */

    /* Without restic's lock, a prune can make a read fail. A new mount then repairs that. */
    ResticStore *store;
    ResticRepository *repository;
    ResticLock *lock;
} Copy;

static void
copy_clear(Copy *copy)
{
    restic_lock_release(copy->lock);
    restic_repository_free(copy->repository);
    restic_store_free(copy->store);
    storage_set_free(copy->set);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Copy, copy_clear)

static void
lock_repository(Copy *copy)
{
    copy->store = restore_mount_store(copy->call->cfs, copy->restore, NULL);
    copy->repository = copy->store != NULL && !copy->store->read_only
                           ? restic_repository_open(copy->store, copy->restore->repository, NULL)
                           : NULL;
    copy->lock =
        copy->repository != NULL ? restic_lock_take(copy->repository, getpid(), NULL) : NULL;
}

static bool
send_command(const Copy *copy, const char *command, JsonObject *arguments, GError **error)
{
    g_autoptr(JsonObject) owned = arguments;
    g_autoptr(Qmp) qmp = qmp_connect(copy->call->vmid, COPY_MONITOR_MS, error);

    return qmp != NULL && qmp_do(qmp, command, g_steal_pointer(&owned), QMP_COMMAND_MS, error);
}

static bool
control_job(const Copy *copy, const char *command, const char *key, GError **error)
{
    g_autofree char *id = copy_job_id(key);

    return send_command(copy, command, q_json_with_string("device", id), error);
}

/* ------------------------------------------------------------------ the VM and its mount */

static bool
has_io_error(const Copy *copy)
{
    g_autofree char *status = guest_qmp_status(copy->call->vmid, NULL);

    return g_strcmp0(status, "io-error") == 0;
}

/* QEMU repeats the request that has failed. */
static void
resume_after_error(Copy *copy)
{
    const GuestCall *call = copy->call;
    g_autoptr(Operation) operation = !copy->is_paused && has_io_error(copy)
                                         ? operation_begin(call, OPERATION_PAUSE, NULL)
                                         : NULL;

    if (operation != NULL && guest_check_recorded(call->cfs, call->vmid, NULL)
        && send_command(copy, "cont", NULL, NULL)) {
        guest_say(call, "VM %u was paused by an I/O error: resumed it", call->vmid);
        copy->has_warned = false;
    }
}

static bool
remount(const Copy *copy, GError **error)
{
    const GuestCall *call = copy->call;
    g_autoptr(Operation) config = operation_begin(call, OPERATION_CLEANUP, error);
    bool is_running = config != NULL
                      && (guest_running(call->vmid)
                          || q_set_error(error, Q_ERROR_CONFLICT, "the VM is not running"));
    g_autoptr(GuestHold) gate = is_running ? guest_hold_beside(call, error) : NULL;

    g_clear_pointer(&config, operation_end); /* a stop must not wait for the backup's storage */
    if (gate == NULL) {
        return false;
    }
    guest_say(call, "mounting the backup '%s' again", copy->restore->backup);
    if (!restore_mount_start(call->cfs, copy->restore, error)) {
        return false;
    }
    g_clear_pointer(&gate, guest_hold_free);
    return restore_graph_attach(copy->restore, error) && restore_mount_confirm(call->vmid, error);
}

/* The overlays may be on the node's own disk, which must not run full. The copy does not write to
 * them, so it can continue. */
static bool
guard_overlays(Copy *copy, GError **error)
{
    const GuestCall *call = copy->call;
    g_autoptr(GError) full = NULL;
    bool has_space = q_space_check(copy->restore->directory, 1, 0, &full);

    if (!has_space && !copy->is_paused) {
        guest_say(call,
                  "WARN: VM %u is paused until its overlay has space again, or the copy is "
                  "complete: %s",
                  call->vmid, full->message);
        copy->is_paused = true;
        return operation_pause(call->vmid, error);
    }
    if (has_space && copy->is_paused) {
        copy->is_paused = false;
        if (!operation_resume(call->vmid, error)) {
            return false;
        }
        guest_say(call, "the overlay of VM %u has space again", call->vmid);
        resume_after_error(copy);
    } else if (has_space && !copy->has_warned && has_io_error(copy)) {
        guest_say(call, "VM %u is paused: it cannot read the backup, or write to '%s'", call->vmid,
                  copy->restore->directory);
        copy->has_warned = true;
    }
    return true;
}

/* ------------------------------------------------------------------ one drive */

static bool
start_job(const Copy *copy, const char *key, GError **error)
{
    const GuestCall *call = copy->call;
    GuestCopy disk = { call, copy->set, copy->section, .is_live = true };
    g_autofree char *id = copy_job_id(key);
    g_autoptr(JsonObject) job = NULL;

    if (!operation_step(call->vmid, key, error) || !copy_job_find(call, key, &job, error)) {
        return false;
    }
    if (job != NULL && !mirror_has_status(job, "aborting concluded")) {
        guest_say(call, "drive-%s: continuing the copy", key);
        control_job(copy, "block-job-resume", key, NULL); /* fails unless it is paused */
        return true;
    }
    g_autoptr(JsonObject) target = job == NULL || mirror_end(call->vmid, id, false, NULL, error)
                                       ? guest_mirror_target(&disk, key, error)
                                       : NULL;
    return target != NULL && restore_graph_mirror(copy->restore, key, target, error)
           && nfs_writes_record(call->vmid, error);
}

/* QEMU does not report which side has failed, but restic logs its errors. */
static bool
explain_failure(Copy *copy, const char *volume, const char *failure, GError **error)
{
    const char *backup = copy->restore->backup;
    g_autofree char *complaint = restore_mount_complaint(copy->call->vmid);

    if (strcmp(failure, "nospace") == 0) {
        return q_set_error(error, Q_ERROR_FULL, "the storage of '%s' is full", volume);
    }
    copy->may_retry = !copy->has_remount;
    copy->has_remount = true;
    return q_set_error(error, Q_ERROR_IO,
                       "cannot read the backup, or write to '%s'%s; the backup is damaged or a "
                       "storage has failed: run pvesm verify %.*s --full 1",
                       volume, complaint, (int)strcspn(backup, ":"), backup);
}

/* A job reports nothing while it clears its target. */
static uint64_t
count_progress(const Copy *copy, JsonObject *job)
{
    GuestProcess process;
    bool is_clearing = q_json_int(job, "len", 0) == 0 && guest_process(copy->call->vmid, &process);

    return (uint64_t)q_json_int(job, "offset", 0) + restore_mount_progress(copy->call->vmid)
           + (is_clearing ? q_progress_of_process(process.pid) : 0);
}

static bool
report_stall(const Copy *copy, GError **error)
{
    g_autofree char *complaint = restore_mount_complaint(copy->call->vmid);

    restore_mount_stop(copy->call->vmid); /* or QEMU could neither pause nor stop */
    return q_set_error(error, Q_ERROR_TIMEOUT,
                       "no progress for %d s, check the storages of the backup and the disk%s",
                       RESTORE_MOUNT_STALL_MS / 1000, complaint);
}

static bool
check_job(Copy *copy, const char *volume, JsonObject *job, GError **error)
{
    if (!restore_mount_is_attached(copy->call->vmid)) {
        g_autofree char *complaint = restore_mount_complaint(copy->call->vmid);

        copy->may_retry = true;
        return q_set_error(error, Q_ERROR_IO, "restic mount has exited%s", complaint);
    }
    if (job == NULL || (mirror_has_status(job, "concluded") && mirror_failure(job) == NULL)) {
        copy->may_retry = true;
        return q_set_error(error, Q_ERROR_IO, "QEMU's copy has ended prematurely");
    }
    return mirror_failure(job) == NULL || explain_failure(copy, volume, mirror_failure(job), error);
}

static bool
check_space(Copy *copy, const char *key, GError **error)
{
    g_autofree char *volume = guest_volume_of(copy->section, key);
    g_autofree char *path = storage_path(copy->set, volume, NULL, NULL, NULL, NULL);

    return q_space_check(path, 1, 0, error) && guard_overlays(copy, error);
}

static bool
wait_for_job(Copy *copy, const char *key, GError **error)
{
    int64_t kib_s = copy->restore->kib_s, checked_ms = 0;
    g_autofree char *volume = guest_volume_of(copy->section, key);
    g_autofree char *what = g_strconcat("drive-", key, NULL);
    CopyLog log = { copy->call, what, q_clock_mono_ms() };
    QProgress progress = q_progress_start(RESTORE_MOUNT_STALL_MS
                                          + (kib_s > 0 ? (int)(BUFFER_KIB * 1000 / kib_s) : 0));
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, POLL_MS);

    wait.stop_on_signal = true;
    do {
        g_autoptr(JsonObject) job = NULL;
        g_autoptr(GError) cause = NULL;

        /* The monitor hangs too if a pause waits for a read. */
        if (!copy_job_find(copy->call, key, &job, &cause)) {
            if (cause->code == Q_ERROR_TIMEOUT) {
                restore_mount_stop(copy->call->vmid);
            }
            return q_propagate_error(error, &cause);
        }
        if (job != NULL && mirror_is_ready(job) && mirror_has_status(job, "ready")) {
            return true;
        }
        if (!check_job(copy, volume, job, error)) {
            return false;
        }
        if (q_progress_is_stalled(&progress, count_progress(copy, job))) {
            return report_stall(copy, error);
        }
        if (q_clock_mono_ms() - checked_ms >= CHECK_MS) {
            checked_ms = q_clock_mono_ms();
            if (mirror_has_status(job,
                                  "paused standby")) { /* a resume of the VM clears its error */
                control_job(copy, "block-job-resume", key, NULL);
            }
            if (!check_space(copy, key, error)) {
                return false;
            }
        }
        copy_log_progress((uint64_t)q_json_int(job, "offset", 0),
                          (uint64_t)q_json_int(job, "len", 0), &log);
    } while (q_wait_pause(&wait, error));
    return false;
}

/* The end of the pause switches the drive, also if this task is killed: guest/effects.c. */
static bool
switch_drive(Copy *copy, const char *key, GError **error)
{
    uint32_t vmid = copy->call->vmid;
    bool is_paused = copy->is_paused || operation_pause(vmid, error);

    copy->is_paused = false;
    if (!is_paused || !operation_resume(vmid, error)) {
        return false;
    }
    copy->may_retry = !live_restore_is_copied(copy->restore, key);
    return !copy->may_retry
           || q_set_error(error, Q_ERROR_IO, "QEMU has not switched to the volume");
}

static bool
attempt(Copy *copy, const char *key, bool needs_mount, GError **error)
{
    if ((needs_mount || !restore_mount_is_attached(copy->call->vmid)) && !remount(copy, error)) {
        return false;
    }
    resume_after_error(copy);
    /* A job writes a whole buffer before the first check of wait_for_job(). */
    return check_space(copy, key, error) && start_job(copy, key, error)
           && wait_for_job(copy, key, error) && switch_drive(copy, key, error);
}

static bool
has_stopped(uint32_t vmid)
{
    GuestProcess process;
    g_autofree char *status = guest_qmp_status(vmid, NULL);

    return !guest_process(vmid, &process)
           || (status == NULL && guest_process_wait(&process, EXIT_MS));
}

static bool
copy_drive(Copy *copy, const char *key, GError **error)
{
    const GuestCall *call = copy->call;

    for (int attempts = 1; !live_restore_is_copied(copy->restore, key); attempts++) {
        g_autoptr(GError) cause = NULL;

        copy->may_retry = false;
        if (attempt(copy, key, attempts > 1, &cause)) {
            g_autofree char *volume = guest_volume_of(copy->section, key);

            guest_say(call, "drive-%s: copied (100%%), the VM uses '%s'", key, volume);
            live_restore_free_overlay(copy->restore, key);
            resume_after_error(copy);
        } else if (has_stopped(call->vmid)) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "VM %u has stopped; its writes are kept, and its next start repeats "
                               "the copy",
                               call->vmid);
        } else if (copy->may_retry && attempts < ATTEMPTS_MAX) {
            guest_say(call, "%s: %s", key, cause->message);
        } else {
            control_job(copy, "block-job-pause", key, NULL); /* nothing would watch the space */
            return q_wrap_error(error, cause, cause->code,
                                "%s: %s; the writes of VM %u are kept, and the node retries", key,
                                cause->message, call->vmid);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the end */

static bool
unlock(const GuestCall *call, const LiveRestore *restore, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_CLEANUP, &operation, error);
    g_autoptr(LiveRestore) present = NULL;
    g_autoptr(GPtrArray) dropped = g_ptr_array_new();
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    if (file == NULL || !live_restore_find(call->cfs, file, &present, error)) {
        return false;
    }
    GuestSection *section = guest_config_main(file->config);
    if (present == NULL || strcmp(present->id, restore->id) != 0
        || g_strcmp0(guest_get(section, "lock"), "destroyed") == 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u was replaced or destroyed", call->vmid);
    }
    guest_set(section, "lock", NULL);
    guest_set(section, GUEST_RESTORE_STORAGE, NULL);
    for (guint i = 0; i < restore->replaced->len; i++) {
        g_autofree char *use = guest_volume_use(file->config, restore->replaced->pdata[i]);

        if (use == NULL) {
            guest_volume_forget(file->config, restore->replaced->pdata[i]);
            g_ptr_array_add(dropped, restore->replaced->pdata[i]);
        }
    }
    g_autofree char *text = guest_config_checked_text(file->config, error);
    if (text == NULL) {
        return false;
    }
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_write(txn, file->path, text);
    if (!live_restore_commit_in(call->cfs, txn, call->vmid, NULL, error)
        || !operation_amend(call->cfs, txn, call->vmid, text, (OperationUpdate){ dropped }, NULL,
                            error)
        || !cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error)) {
        return false;
    }
    live_restore_tidy(call->cfs, call->vmid);
    return true;
}

static bool
copy_all(const GuestCall *call, const GuestFile *file, const LiveRestore *restore, GError **error)
{
    g_auto(Copy) copy = { call, restore, storage_set_read(call->cfs, error),
                          guest_config_main(file->config) };
    bool done = copy.set != NULL;

    if (done && !live_restore_is_complete(restore)) {
        lock_repository(&copy);
    }
    for (guint i = 0; done && i < restore->drives->len; i++) {
        done = copy_drive(&copy, restore->drives->pdata[i], error);
    }
    if (done) {
        restore_mount_stop(call->vmid);
    }
    return done && unlock(call, restore, error);
}

bool
restore_copy_run(const GuestCall *call, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file =
        operation_begin_read(call, OPERATION_LIVE_RESTORE, &operation, error);
    g_autoptr(LiveRestore) restore = NULL;

    if (file == NULL || !live_restore_find(call->cfs, file, &restore, error)) {
        return false;
    }
    if (restore == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u was replaced", call->vmid);
    }
    q_stop_hold();
    bool done = copy_all(call, file, restore, error);
    q_stop_release();
    return done;
}
