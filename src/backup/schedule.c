#include "backup/schedule.h"
#include <string.h>
#include <syslog.h>
#include "backup/cancel.h"
#include "backup/jobs.h"
#include "backup/report.h"
#include "backup/task.h"
#include "cfs/queries.h"
#include "guest/import_hold.h"
#include "guest/backup_lock.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/service.h"
#include "task/task.h"

enum {
    TICK_US = 1000 * 1000,
    RESTART_MS = 10000, /* between two tasks for the same run of a job */
    SWEEP_MS = 10000,   /* between two searches for destroyed VMs and deleted jobs */
};

/* The last task that this daemon has started for a job. */
typedef struct {
    int64_t run_s, started_ms;
} Start;

typedef struct {
    CfsClient *cfs;
    int64_t quorate_since_s; /* 0: not quorate */
    int64_t swept_ms;
    GHashTable *starts;  /* job ID -> Start */
    GHashTable *invalid; /* schedules that were reported as invalid */
} Schedule;

/* ------------------------------------------------------------------ beginning a run */

static int64_t
next_time(int64_t after_s, gpointer schedule)
{
    return backup_job_next(schedule, after_s);
}

/* A failure that no task reports. @what: completed by the IDs of @vmids */
static void
report_vms(const Schedule *schedule, const QSection *job, const char *what, GArray *vmids)
{
    g_autoptr(GHashTable) options = backup_job_options(job);
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(GError) error = NULL;

    if (vmids->len == 0) {
        return;
    }
    g_string_printf(text, "backup job '%s' %s", q_section_id(job), what);
    for (guint i = 0; i < vmids->len; i++) {
        g_string_append_printf(text, "%s %u", i > 0 ? "," : "", g_array_index(vmids, uint32_t, i));
    }
    BackupReport report = { .node = cfs_client_node(schedule->cfs),
                            .job_id = q_section_id(job),
                            .options = options,
                            .failure = text->str };
    q_warn("%s", text->str);
    cfs_log(schedule->cfs, LOG_ERR, "vzdump", "root@pam", text->str);
    if (!backup_report_submit(&report, &error)) {
        q_warn("cannot queue the notification: %s", error->message);
    }
}

/* Returns: (transfer full): the IDs in the job's list that are not those of VMs */
static GArray *
missing_vms(GPtrArray *guests, GHashTable *options)
{
    GArray *vmids = backup_vmid_list(g_hash_table_lookup(options, "vmid"));

    for (guint i = vmids->len; i > 0; i--) {
        if (backup_guests_find(guests, g_array_index(vmids, uint32_t, i - 1)) != NULL) {
            g_array_remove_index(vmids, i - 1);
        }
    }
    return vmids;
}

/* The conditional write decides which node begins the run. */
static void
begin_run(const Schedule *schedule, const QSection *job, BackupJobState *state, uint64_t version)
{
    g_autoptr(GPtrArray) guests = backup_guests(schedule->cfs, NULL);

    if (guests == NULL) {
        return; /* retried in a second */
    }
    g_autoptr(GHashTable) options = backup_job_options(job);
    g_autoptr(GArray) vmids = backup_guests_select(guests, options);
    g_autoptr(GHashTable) online = cfs_online_nodes(schedule->cfs);
    g_autoptr(GArray) overdue = backup_job_state_begin(state, vmids, online, state->since_s);
    g_autoptr(GArray) missing = missing_vms(guests, options);

    for (guint i = 0; i < missing->len; i++) {
        backup_job_state_add_failure(state, g_array_index(missing, uint32_t, i),
                                     "there is no such VM: remove it from the job");
    }
    if (backup_job_state_write(schedule->cfs, q_section_id(job), state, version, NULL)) {
        q_info("backup job '%s' is due: %u VMs", q_section_id(job), vmids->len);
        report_vms(schedule, job, "is due again, but its previous run has not backed up VM",
                   overdue);
        report_vms(schedule, job, "lists IDs for which there is no VM:", missing);
    }
}

/* Returns: (nullable): NULL if the job is not to run */
static const char *
schedule_of(Schedule *schedule, const QSection *job)
{
    const char *text = q_section_get(job, "schedule", "");

    if (!q_section_get_bool(job, "enabled", true)) {
        return NULL;
    }
    if (backup_job_next(text, 0) == 0 && g_hash_table_add(schedule->invalid, g_strdup(text))) {
        q_warn("backup job '%s' never runs: its schedule '%s' is invalid", q_section_id(job), text);
    }
    return text;
}

/* Returns: whether @state was left as it is */
static bool
advance(Schedule *schedule, const QSection *job, BackupJobState *state, uint64_t version)
{
    const char *text = schedule_of(schedule, job);
    BackupJobClock clock = { .schedule = text,
                             .repeat_missed = q_section_get_bool(job, "repeat-missed", false),
                             .next = next_time,
                             .data = (char *)text,
                             .now_s = q_clock_wall_s(),
                             .quorate_since_s = schedule->quorate_since_s };
    BackupJobStep step = backup_job_state_advance(state, &clock);

    if (step == BACKUP_JOB_DUE) {
        begin_run(schedule, job, state, version);
    } else if (step == BACKUP_JOB_CHANGED) {
        backup_job_state_write(schedule->cfs, q_section_id(job), state, version, NULL);
    }
    return step == BACKUP_JOB_WAITS;
}

/* ------------------------------------------------------------------ this node's part */

static bool
has_task(const char *id)
{
    g_autoptr(QFileLock) lock = backup_job_lock(id, 0, NULL);

    return lock == NULL;
}

static void
start_task(Schedule *schedule, const char *id, const BackupJobState *state)
{
    const Start *last = g_hash_table_lookup(schedule->starts, id);
    Start start = { .run_s = state->run_s, .started_ms = q_clock_mono_ms() };

    if ((last != NULL && last->run_s == start.run_s
         && start.started_ms - last->started_ms < RESTART_MS)
        || has_task(id) || backup_job_ready_vm(schedule->cfs, id, 0) == 0) {
        return;
    }
    g_hash_table_insert(schedule->starts, g_strdup(id), g_memdup2(&start, sizeof start));
    if (q_service_host_plan() != Q_HOST_STAYS) {
        return;
    }
    g_autoptr(JsonObject) arguments = json_object_new();
    g_autoptr(GError) error = NULL;
    TaskSpec spec = {
        .type = "vzdump", .user = "root@pam", .method = BACKUP_JOB_METHOD, .arguments = arguments
    };
    json_object_set_string_member(arguments, "id", id);
    g_autofree char *upid = task_start(&spec, &error);
    if (upid == NULL) {
        q_warn("cannot start backup job '%s', will retry: %s", id, error->message);
    }
}

/* ------------------------------------------------------------------ what no longer exists */

static void
drop_destroyed_vms(const Schedule *schedule, const char *id, BackupJobState *state,
                   uint64_t version)
{
    g_autoptr(GPtrArray) guests = backup_guests(schedule->cfs, NULL);
    guint before = state->pending->len;

    for (guint i = before; guests != NULL && i > 0; i--) {
        uint32_t vmid = g_array_index(state->pending, BackupPending, i - 1).vmid;

        if (backup_guests_find(guests, vmid) == NULL) {
            backup_job_state_drop(state, vmid);
        }
    }
    if (state->pending->len < before) {
        backup_job_state_write(schedule->cfs, id, state, version, NULL);
    }
}

/* The states are listed first: a job that is created meanwhile has none yet. */
static void
remove_orphaned_states(const Schedule *schedule)
{
    g_autoptr(GPtrArray) entries = cfs_list(schedule->cfs, BACKUP_STATE_DIR, NULL);
    g_autoptr(QSectionConfig) config =
        entries != NULL ? backup_jobs_read(schedule->cfs, NULL) : NULL;

    for (guint i = 0; config != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        g_autofree char *id = g_uri_unescape_string(entry->name, NULL);
        g_autofree char *path = g_strconcat(BACKUP_STATE_DIR "/", entry->name, NULL);

        if (id != NULL && backup_jobs_find(config, id, NULL) == NULL) {
            CfsTxn *txn = cfs_txn_new();

            cfs_txn_if_version(txn, path, entry->version);
            cfs_txn_remove(txn, path);
            cfs_txn_commit(schedule->cfs, txn, NULL, NULL);
        }
    }
}

/* ------------------------------------------------------------------ the threads */

static void
visit_job(Schedule *schedule, const QSection *job, bool sweeps)
{
    const char *id = q_section_id(job);
    uint64_t version;
    g_autoptr(BackupJobState) state = backup_job_state_read(schedule->cfs, id, &version, NULL);

    if (state == NULL) {
        return;
    }
    bool unchanged = advance(schedule, job, state, version);
    if (state->pending->len > 0) {
        start_task(schedule, id, state);
    }
    if (unchanged && sweeps && state->pending->len > 0) {
        drop_destroyed_vms(schedule, id, state, version);
    }
}

static void
visit_jobs(Schedule *schedule)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(schedule->cfs, NULL);
    g_autoptr(GPtrArray) jobs = config != NULL ? backup_jobs_list(config) : NULL;
    bool sweeps = q_clock_mono_ms() - schedule->swept_ms >= SWEEP_MS;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        visit_job(schedule, jobs->pdata[i], sweeps);
    }
    if (sweeps) {
        schedule->swept_ms = q_clock_mono_ms();
        remove_orphaned_states(schedule);
    }
}

static gpointer
run_jobs(gpointer program)
{
    Schedule schedule = { .starts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                          .invalid = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };

    for (;; g_usleep(TICK_US)) {
        if (schedule.cfs == NULL) {
            schedule.cfs = cfs_client_connect(program, NULL);
        }
        if (schedule.cfs == NULL || !cfs_quorate(schedule.cfs, NULL)) {
            g_clear_pointer(&schedule.cfs, cfs_client_free);
            schedule.quorate_since_s = 0;
            continue;
        }
        if (!guest_import_check(schedule.cfs, NULL)) {
            schedule.quorate_since_s = 0;
            continue;
        }
        if (schedule.quorate_since_s == 0 || schedule.quorate_since_s > q_clock_wall_s()) {
            schedule.quorate_since_s = q_clock_wall_s();
        }
        visit_jobs(&schedule);
    }
    return NULL;
}

static void
clean_up(const char *program, uint32_t vmid)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(program, NULL);
    g_autoptr(QFileLock) lock = cfs != NULL ? guest_lock_file(vmid, 0, NULL, NULL, NULL) : NULL;
    g_autoptr(GError) error = NULL;

    if (lock == NULL || !guest_backup_is_abandoned(vmid)) {
        return;
    }
    if (backup_clean_up(cfs, vmid, &error)) {
        q_notice("VM %u: cleaned up after an interrupted backup", vmid);
    } else {
        g_clear_pointer(&lock, q_file_unlock);
        q_debug("VM %u: cannot clean up after an interrupted backup yet: %s", vmid, error->message);
        g_usleep((gulong)2 * TICK_US); /* others wait for the VM's lock */
    }
}

/* Also without quorum, and apart from the jobs, as it may wait for a QEMU. */
static gpointer
run_cleanup(gpointer program)
{
    for (;; g_usleep(TICK_US)) {
        g_autoptr(GArray) vmids = guest_backup_noted();

        for (guint i = 0; i < vmids->len; i++) {
            if (guest_backup_is_abandoned(g_array_index(vmids, uint32_t, i))) {
                clean_up(program, g_array_index(vmids, uint32_t, i));
            }
        }
    }
    return NULL;
}

void
backup_schedule_start(const char *program)
{
    g_thread_unref(g_thread_new("backup-jobs", run_jobs, (char *)program));
    g_thread_unref(g_thread_new("backup-cleanup", run_cleanup, (char *)program));
}
