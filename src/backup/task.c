#include "backup/task.h"
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "backup/cancel.h"
#include "backup/job_fault.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "backup/report.h"
#include "backup/restic/compaction.h"
#include "backup/restic/site.h"
#include "backup/task_note.h"
#include "backup/weakness.h"
#include "cfs/client/cluster_version.h"
#include "guest/config/file.h"
#include "guest/device/hook_script.h"
#include "storage/plugins/plugin.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/text_file.h"

#define SLOT_FILE Q_RUN_DIR "/vzdump.lock"
#define HOLDER_FILE Q_RUN_DIR "/vzdump.pid" /* "PID TICKS" of the task that has the slot */

enum {
    SLOT_POLL_MS = 200,
    STOP_WAIT_MS = 15000,
    JOB_LOCK_WAIT_MS = 2000,
    RECORD_WAIT_MS = 120000, /* for quorum, to record a result */
    RETRY_US = 200 * 1000,
    PROTECTED_STANDARD = 5,
    SAME_STORAGE_CLUSTER_VERSION = 6, /* from which all nodes know that weakness */
};

typedef struct {
    const BackupTask *task;
    CfsClient *cfs;
    BackupLog log;
    BackupRequest request;
    GHashTable *options;
    char *directory;    /* (nullable): of the archives */
    HookScript *script; /* (nullable) */
    QFileLock *slot;
    GPtrArray *results;
    bool has_recorded_destroyed;
    bool is_compacted;
} Run;

static void
run_clear(Run *run)
{
    backup_log_clear(&run->log);
    g_clear_pointer(&run->options, g_hash_table_unref);
    g_free(run->directory);
    hook_script_free(run->script);
    q_file_unlock(run->slot);
    g_ptr_array_unref(run->results);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

static Run
run_of(const BackupTask *task)
{
    backup_catch_signals();
    return (Run){ .task = task,
                  .cfs = task->guest.cfs,
                  .log = { .print = task->print, .data = task->data },
                  .results = g_ptr_array_new_with_free_func((GDestroyNotify)backup_result_free) };
}

/* ------------------------------------------------------------------ options */

GHashTable *
backup_task_options(CfsClient *cfs, GHashTable *given, GPtrArray *warnings, GError **error)
{
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(warnings);
    const char *id = backup_options_storage(given, defaults);
    g_autoptr(GError) unreadable = NULL;

    /* Without the node's retention, that of the storage might delete backups. */
    g_free(q_file_read_utf8(BACKUP_DEFAULTS_FILE, SIZE_MAX, &unreadable));
    if (g_error_matches(unreadable, Q_ERROR, Q_ERROR_INVALID)) {
        q_propagate_error(error, &unreadable);
        return NULL;
    }
    if (id == NULL) {
        return backup_options_merge(given, defaults, NULL);
    }
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    Storage *storage = set != NULL ? storage_get(set, id, error) : NULL;
    if (storage == NULL) {
        return NULL;
    }
    if (!storage_has_content(storage, "backup")) {
        q_set_error(error, Q_ERROR_INVALID,
                    "can't use storage '%s' for backups - wrong content type: add 'backup' to its "
                    "content",
                    id);
        return NULL;
    }
    return backup_options_merge(given, defaults,
                                q_section_get(storage_section(storage), "prune-backups", NULL));
}

static int
protected_max(const Run *run)
{
    const char *id = backup_option(run->options, "storage");
    g_autoptr(StorageSet) set = id != NULL ? storage_set_read(run->cfs, NULL) : NULL;
    const QSection *section = set != NULL ? storage_set_section(set, id, NULL) : NULL;
    int standard = run->task->may_allocate ? -1 : PROTECTED_STANDARD;

    return section != NULL ? (int)q_section_get_int(section, "max-protected-backups", standard)
                           : standard;
}

static bool
may_continue(gpointer data, GError **error)
{
    backup_forget_vm_cancellation();
    return backup_check_cancelled(error);
}

static BackupHook
hook_of(Run *run)
{
    const char *id = run->task->stream == NULL ? backup_option(run->options, "storage") : NULL;
    g_autoptr(StorageSet) set = id != NULL ? storage_set_read(run->cfs, NULL) : NULL;
    const QSection *section = set != NULL ? storage_set_section(set, id, NULL) : NULL;

    if (run->task->stream == NULL) {
        run->directory = section != NULL ? storage_section_folder(section, "backup")
                                         : g_strdup(backup_option(run->options, "dumpdir"));
    }
    return (BackupHook){ .script = backup_option(run->options, "script"),
                         .log = &run->log,
                         .storage = id,
                         .directory = run->directory,
                         .poll = may_continue };
}

static bool
open_script(Run *run, GError **error)
{
    BackupHook *hook = &run->request.hook;

    hook->program = hook->script;
    if (hook->script == NULL || hook->script[0] != '/') {
        return true;
    }
    g_autoptr(StorageSet) set = storage_set_read(run->cfs, error);
    run->script = set != NULL ? hook_script_open(run->cfs, set, hook->script, error) : NULL;
    hook->program = run->script != NULL ? hook_script_path(run->script) : NULL;
    return run->script != NULL;
}

static bool
load_options(Run *run, GHashTable *given, GError **error)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    run->options = backup_options_check(given, error)
                       ? backup_task_options(run->cfs, given, warnings, error)
                       : NULL;
    for (guint i = 0; i < warnings->len; i++) {
        backup_warn(&run->log, "%s", (char *)warnings->pdata[i]);
    }
    if (run->options == NULL) {
        return false;
    }
    if (!q_is_word_of("0 zstd", backup_option(run->options, "compress"))) {
        backup_warn(&run->log, "gzip and lzo are only read: compressing with zstd");
    }
    run->request = (BackupRequest){ .guest = run->task->guest,
                                    .options = run->options,
                                    .stream = run->task->stream,
                                    .protected_max = protected_max(run),
                                    .is_compacted = &run->is_compacted,
                                    .log = &run->log,
                                    .hook = hook_of(run) };
    return open_script(run, error);
}

/* ------------------------------------------------------------------ the node's slot */

bool
backup_task_stop_running(GError **error)
{
    g_autofree char *text = q_file_read(HOLDER_FILE, 64, NULL, NULL);
    char *end = NULL;
    pid_t pid = text != NULL ? (pid_t)g_ascii_strtoll(text, &end, 10) : 0;
    uint64_t ticks = pid > 0 ? g_ascii_strtoull(end, NULL, 10) : 0;
    int64_t deadline_ms = q_clock_mono_ms() + STOP_WAIT_MS;

    if (pid > 0 && q_process_alive(pid, ticks)) {
        kill(pid, SIGTERM);
    }
    while (pid > 0 && q_process_alive(pid, ticks)) {
        if (q_clock_mono_ms() > deadline_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "the running backup task (process %d) does not stop", pid);
        }
        g_usleep(RETRY_US);
    }
    return true;
}

static bool
take_slot(Run *run, GError **error)
{
    int64_t wait_min = backup_option_int(run->options, "lockwait");
    int64_t deadline_ms = q_clock_mono_ms() + wait_min * 60 * 1000;

    if (backup_option_bool(run->options, "stop") && !backup_task_stop_running(error)) {
        return false;
    }
    run->slot = q_file_lock(SLOT_FILE, 0, NULL);
    if (run->slot == NULL && wait_min > 0) {
        backup_info(&run->log, "waiting for another backup task on this node");
    }
    while (run->slot == NULL) {
        if (!backup_check_cancelled(error)) {
            return false;
        }
        if (q_clock_mono_ms() >= deadline_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "another backup task is still running on this node after %" PRId64
                               " minutes (option lockwait)",
                               wait_min);
        }
        run->slot = q_file_lock(SLOT_FILE, SLOT_POLL_MS, NULL);
    }
    g_autofree char *holder =
        g_strdup_printf("%d %" PRIu64, getpid(), q_process_start_ticks(getpid()));
    return q_file_write_atomic(HOLDER_FILE, holder, strlen(holder), 0600, error);
}

/* ------------------------------------------------------------------ all tasks */

static bool
begin(Run *run, GHashTable *given, GError **error)
{
    return load_options(run, given, error) && take_slot(run, error)
           && backup_hook_run(&run->request.hook, "job-init", error)
           && backup_hook_run(&run->request.hook, "job-start", error);
}

/* @failure: (inout): of the task as a whole. Returns: false if the hook has failed it */
static bool
run_last_hook(Run *run, GError **failure)
{
    bool ended = *failure != NULL || backup_hook_run(&run->request.hook, "job-end", failure);

    if (*failure != NULL && run->slot != NULL) {
        backup_hook_notify(&run->request.hook, "job-abort");
    }
    return ended;
}

/* After a backup has shown that the storage works, and before that backup is synced. */
static void
record_vms(Run *run, uint32_t vmid)
{
    const char *id = backup_option(run->options, "storage");
    g_autoptr(StorageSet) set = id != NULL ? storage_set_read(run->cfs, NULL) : NULL;
    const QSection *section = set != NULL ? storage_set_section(set, id, NULL) : NULL;
    g_autoptr(GError) error = NULL, unmarked = NULL;

    if (section == NULL || !restic_is_storage(section)) {
        return;
    }
    if (!restic_site_record_backup(run->cfs, section, vmid, &unmarked)) {
        backup_warn(&run->log, "VM %u: cannot record its backup in /etc/pve: %s", vmid,
                    unmarked->message);
    }
    if (!run->has_recorded_destroyed && !restic_site_record_destroyed(run->cfs, section, &error)) {
        backup_warn(&run->log, "cannot record which VMs were destroyed: %s", error->message);
    }
    run->has_recorded_destroyed = true;
    restic_compaction_reserve(section);
}

static void
follow_up(Run *run, BackupResult *result)
{
    g_autoptr(GError) error = NULL;

    record_vms(run, result->vmid);
    if (!run->task->follow_up(run->task->data, &run->request, result, &error)) {
        result->failure = g_strconcat("the backup is stored, but ", error->message, NULL);
        backup_error(&run->log, "VM %u: %s", result->vmid, result->failure);
    }
}

static bool
record_success(const Run *run, const BackupResult *result, GError **error)
{
    g_autofree char *text = cfs_read(run->cfs, "storage.cfg", NULL, NULL, NULL);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);
    const char *storage = backup_option(run->options, "storage");
    g_autoptr(GuestFile) file = guest_file_read(run->cfs, NULL, result->vmid, NULL);
    const char *weakness = backup_weakness(file != NULL ? file->config : NULL, storages, storage);

    if (g_strcmp0(weakness, BACKUP_ON_SAME_STORAGE) == 0
        && !cluster_version_at_least(run->cfs, SAME_STORAGE_CLUSTER_VERSION)) {
        weakness = NULL;
    }
    return backup_record_new(run->cfs, result->vmid, result->started_s, weakness, storage,
                             result->path, error);
}

static const BackupResult *
back_up(Run *run, uint32_t vmid)
{
    BackupResult *result = backup_vm(&run->request, vmid);
    g_autoptr(GError) error = NULL;

    g_ptr_array_add(run->results, result);
    if (result->path != NULL && !record_success(run, result, &error)) {
        backup_warn(&run->log, "cannot record the time of this backup: %s", error->message);
    }
    if (result->failure == NULL) {
        follow_up(run, result);
    }
    return result;
}

/* @failure: (nullable): of the task as a whole */
static bool
conclude(Run *run, GHashTable *given, const GError *failure, GError **error)
{
    bool clean = failure == NULL;
    g_autoptr(GError) unsent = NULL;

    for (guint i = 0; i < run->results->len; i++) {
        clean = clean && ((BackupResult *)run->results->pdata[i])->failure == NULL;
    }
    if (failure != NULL) {
        backup_error(&run->log, "Backup job failed - %s", failure->message);
    } else {
        backup_info(&run->log, "Backup job finished %s", clean ? "successfully" : "with errors");
    }
    BackupReport report = { .node = cfs_client_node(run->cfs),
                            .job_id = run->task->job_id,
                            .options = run->options != NULL ? run->options : given,
                            .results = run->results,
                            .failure = failure != NULL ? failure->message : NULL,
                            .log = run->log.task->str };
    if ((!clean || run->results->len > 0) && !backup_report_submit(&report, &unsent)) {
        backup_warn(&run->log, "cannot queue the notification: %s", unsent->message);
    }
    return clean
           || q_wrap_error(error, failure, Q_ERROR_IO, "%s",
                           failure != NULL ? failure->message : "job errors");
}

bool
backup_task_run(const BackupTask *task, GArray *vmids, GError **error)
{
    g_auto(Run) run = run_of(task);
    g_autoptr(GError) failure = NULL;

    backup_task_note(task->job_id, task->given, vmids);
    if (begin(&run, task->given, &failure)) {
        for (guint i = 0; i < vmids->len && may_continue(NULL, &failure); i++) {
            back_up(&run, g_array_index(vmids, uint32_t, i));
        }
    }
    run_last_hook(&run, &failure);
    bool clean = conclude(&run, task->given, failure, error);
    backup_task_note_remove();
    return clean;
}

/* ------------------------------------------------------------------ the task of a job */

/* A VM that is about to start or leave is backed up afterwards, without using up a try. */
static bool
is_ready(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) migrations = cfs_migs(cfs, vmid, NULL, NULL);

    return migrations != NULL && migrations->len == 0 && backup_ha_needs(cfs, vmid) == NULL;
}

static GHashTable *
vms_here(CfsClient *cfs)
{
    g_autoptr(GArray) vmids = guest_list(cfs, cfs_client_node(cfs), NULL);
    GHashTable *here = g_hash_table_new(NULL, NULL);

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        g_hash_table_add(here, GUINT_TO_POINTER(g_array_index(vmids, uint32_t, i)));
    }
    return here;
}

static uint32_t
next_pending(CfsClient *cfs, const char *job_id, uint32_t after, bool only_ready)
{
    g_autoptr(BackupJobState) state = backup_job_state_read(cfs, job_id, NULL, NULL);
    g_autoptr(GHashTable) here = state != NULL ? vms_here(cfs) : NULL;

    for (guint i = 0; state != NULL && i < state->pending->len; i++) {
        uint32_t vmid = g_array_index(state->pending, BackupPending, i).vmid;

        if (vmid > after && g_hash_table_contains(here, GUINT_TO_POINTER(vmid))
            && (!only_ready || is_ready(cfs, vmid))) {
            return vmid;
        }
    }
    return 0;
}

uint32_t
backup_job_ready_vm(CfsClient *cfs, const char *job_id, uint32_t after)
{
    return next_pending(cfs, job_id, after, true);
}

typedef enum { CLAIM, FINISH, INTERRUPT, FAIL_RUN } Change;

/* (nullable): of the backup that has just ended */
static const char *
failed_step_of(const Run *run, uint32_t vmid)
{
    const BackupResult *last =
        run->results->len > 0 ? run->results->pdata[run->results->len - 1] : nullptr;

    return last != nullptr && last->vmid == vmid ? last->failed_step : nullptr;
}

/* @text: the node of a claim, or the failure. @refusal: (out): of a claim that is committed */
static bool
change_once(const Run *run, Change change, uint32_t vmid, const char *text, GError **refusal,
            GError **error)
{
    uint64_t version;
    g_autoptr(BackupJobState) state =
        backup_job_state_read(run->cfs, run->task->job_id, &version, error);

    if (state == NULL) {
        return false;
    }
    bool pending = change == FAIL_RUN || backup_job_state_find(state, vmid) != NULL;
    g_clear_error(refusal);
    if (change == CLAIM) {
        backup_job_state_claim(state, vmid, text, refusal);
    } else if (change == INTERRUPT) {
        backup_job_state_interrupt(state, vmid, text);
    } else if (change == FAIL_RUN) {
        backup_job_state_fail_run(state, text);
    } else {
        backup_job_state_fail_step(state, failed_step_of(run, vmid));
        backup_job_state_finish(state, vmid, text);
    }
    return !pending || backup_job_state_write(run->cfs, run->task->job_id, state, version, error);
}

static bool
change_state(const Run *run, Change change, uint32_t vmid, const char *text, GError **refusal,
             GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + RECORD_WAIT_MS;

    for (;;) {
        g_autoptr(GError) cause = NULL;

        if (change_once(run, change, vmid, text, refusal, &cause)) {
            return true;
        }
        bool waits = change != CLAIM && backup_cancellation() <= BACKUP_CANCELLED_VM
                     && (cause->code == Q_ERROR_NO_QUORUM || cause->code == Q_ERROR_UNKNOWN);
        if ((cause->code != Q_ERROR_CONFLICT && !waits) || q_clock_mono_ms() > deadline_ms) {
            g_propagate_prefixed_error(error, g_steal_pointer(&cause),
                                       "cannot record the state of the job: ");
            return false;
        }
        g_usleep((gulong)g_random_int_range(0, RETRY_US));
    }
}

/* systemd sends the same signal at a shutdown as a user who stops the task. */
static bool
is_stopped_by_user(void)
{
    return backup_cancellation() == BACKUP_CANCELLED_TASK && q_service_host_plan() == Q_HOST_STAYS;
}

static bool
back_up_for_job(Run *run, uint32_t vmid, GError **error)
{
    g_autoptr(GError) refusal = NULL;

    if (!change_state(run, CLAIM, vmid, cfs_client_node(run->cfs), &refusal, error)) {
        return false;
    }
    if (g_error_matches(refusal, Q_ERROR, Q_ERROR_FULL)) {
        BackupResult *result = g_new0(BackupResult, 1);

        *result = (BackupResult){ .vmid = vmid, .failure = g_strdup(refusal->message) };
        g_ptr_array_add(run->results, result);
        backup_error(&run->log, "Backup of VM %u failed - %s", vmid, refusal->message);
    }
    if (refusal != NULL) {
        return true;
    }
    const BackupResult *result = back_up(run, vmid);
    Change change = result->interrupted && !is_stopped_by_user() ? INTERRUPT : FINISH;
    return change_state(run, change, vmid, result->failure, NULL, error);
}

/* Otherwise quorate-schedd would start the task again at once. */
static void
fail_remaining(const Run *run, const char *failure)
{
    uint32_t vmid = 0;

    while ((vmid = next_pending(run->cfs, run->task->job_id, vmid, false)) != 0
           && change_state(run, FINISH, vmid, failure, NULL, NULL)) {
    }
}

static int64_t
period_s(const QSection *job)
{
    const char *schedule = q_section_get(job, "schedule", "");
    int64_t next_s = backup_job_next(schedule, q_clock_wall_s());

    return next_s != 0 ? MAX(backup_job_next(schedule, next_s) - next_s, 0) : 0;
}

bool
backup_task_run_job(const BackupTask *task, GError **error)
{
    g_auto(Run) run = run_of(task);
    g_autoptr(QFileLock) lock = backup_job_lock(task->job_id, JOB_LOCK_WAIT_MS, error);
    g_autoptr(QSectionConfig) jobs = lock != NULL ? backup_jobs_read(run.cfs, error) : NULL;
    const QSection *job = jobs != NULL ? backup_jobs_find(jobs, task->job_id, error) : NULL;
    g_autoptr(GError) failure = NULL;

    if (job == NULL) {
        return false;
    }
    g_autoptr(GHashTable) given = backup_job_options(job);
    backup_info(&run.log, "starting backup job '%s'", task->job_id);
    g_autoptr(GHashTable) checked = backup_job_run_options(job, &failure);
    bool began = checked != NULL && begin(&run, checked, &failure);
    run.request.job = task->job_id;
    run.request.period_s = period_s(job);
    uint32_t vmid = 0;
    while (began && (vmid = backup_job_ready_vm(run.cfs, task->job_id, vmid)) != 0
           && may_continue(NULL, &failure) && back_up_for_job(&run, vmid, &failure)) {
    }
    if (failure != NULL
        && (is_stopped_by_user() || (!began && backup_cancellation() == BACKUP_NOT_CANCELLED))) {
        fail_remaining(&run, failure->message);
    }
    if (!run_last_hook(&run, &failure)) {
        change_state(&run, FAIL_RUN, 0, failure->message, NULL, NULL);
    }
    return conclude(&run, given, failure, error);
}
