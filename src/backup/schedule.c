#include "backup/schedule.h"
#include <string.h>
#include <syslog.h>
#include "access/core/user_cfg.h"
#include "backup/ages.h"
#include "backup/cancel.h"
#include "backup/config_job.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "backup/report.h"
#include "backup/task.h"
#include "backup/task_note.h"
#include "base/plural.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/config/import_hold.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/service.h"
#include "sys/wait.h"
#include "task/task.h"

#define MISSED "has no repeat-missed, and a node was offline, so it has not backed up VM"

enum {
    TICK_MS = 1000,
    RESTART_MS = 10000, /* between two tasks for the same run of a job */
    SWEEP_MS = 10000,   /* between two searches for destroyed VMs and deleted jobs */
    BEGIN_WAIT_MS = 5000,
    BEGIN_POLL_MS = 200,
};

/* The last task that this daemon has started for a job. */
typedef struct {
    int64_t run_s, started_ms;
} Start;

typedef struct {
    CfsClient *cfs;
    int64_t quorate_since_s; /* 0: not quorate */
    int64_t swept_ms;
    GHashTable *starts;      /* job ID -> Start */
    GHashTable *config_runs; /* job ID -> the time of the last run whose configuration task began */
    GHashTable *invalid;     /* schedules that were reported as invalid */
} Schedule;

/* ------------------------------------------------------------------ beginning a run */

static int64_t
next_time(int64_t after_s, gpointer schedule)
{
    return backup_job_next(schedule, after_s);
}

/* A failure that no task reports. */
static void
report(const Schedule *schedule, const QSection *job, const char *what)
{
    g_autoptr(GHashTable) given = backup_job_options(job);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    g_autoptr(GHashTable) options = backup_options_merge(given, defaults, NULL);
    g_autofree char *text = g_strdup_printf("backup job '%s' %s", q_section_id(job), what);

    q_warn("%s", text);
    cfs_log(schedule->cfs, LOG_ERR, "vzdump", "root@pam", text);
    backup_report_failure(q_section_id(job), options, text);
}

/* @what: completed by the IDs of @vmids */
static void
report_vms(const Schedule *schedule, const QSection *job, const char *what, GArray *vmids)
{
    g_autoptr(GString) text = g_string_new(what);

    for (guint i = 0; i < vmids->len; i++) {
        g_string_append_printf(text, "%s %u", i > 0 ? "," : "", g_array_index(vmids, uint32_t, i));
    }
    if (vmids->len > 0) {
        report(schedule, job, text->str);
    }
}

static void
report_failure(const Schedule *schedule, const QSection *job, const char *failure)
{
    g_autofree char *what = g_strconcat("has failed: ", failure, NULL);

    report(schedule, job, what);
}

/* Returns: (transfer full) (nullable): why the job, which selects no VM, cannot select any */
static char *
missing_selection(CfsClient *cfs, GHashTable *options)
{
    const char *pool = g_hash_table_lookup(options, "pool");
    const char *node = g_hash_table_lookup(options, "node");
    g_autofree char *text = cfs_read_or_empty(cfs, "user.cfg", NULL, NULL);
    g_autoptr(UserCfg) users = user_cfg_parse(text);
    g_autofree char *members = cfs_read(cfs, ".members", NULL, NULL, NULL);
    g_autoptr(JsonObject) cluster = members != NULL ? q_json_parse_object(members, -1, NULL) : NULL;
    JsonObject *nodes = cluster != NULL ? q_json_object(cluster, "nodelist") : NULL;

    if (pool != NULL && !g_hash_table_contains(users->pools, pool)) {
        return g_strdup_printf("pool '%s' does not exist", pool);
    }
    if (node != NULL && strcmp(node, cfs_client_node(cfs)) != 0
        && (nodes == NULL || !json_object_has_member(nodes, node))) {
        return g_strdup_printf("node '%s' is not in the cluster", node);
    }
    return backup_selection_check(options, NULL)
               ? NULL
               : g_strdup("it needs exactly one of the options vmid, pool and all");
}

static bool
fails_over(CfsClient *cfs, uint32_t vmid)
{
    g_auto(GuestHa) ha = { 0 };

    return !guest_ha_read(cfs, vmid, &ha, NULL)
           || (ha.managed && strcmp(ha.state, "disabled") != 0);
}

/* Fails the pending VMs that have lost their turn. @here: only those of this node
 * Returns: (transfer full) (element-type uint32_t): their IDs */
static GArray *
fail_missed(const Schedule *schedule, const QSection *job, BackupJobState *state, GPtrArray *guests,
            int64_t now_s, bool here)
{
    GArray *missed = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GHashTable) online = cfs_online_nodes(schedule->cfs);
    const char *self = cfs_client_node(schedule->cfs);

    /* Without this node in it, the list of online nodes could not be read. */
    if (q_section_get_bool(job, "repeat-missed", false) || !g_hash_table_contains(online, self)) {
        return missed;
    }
    for (guint i = 0; i < state->pending->len; i++) {
        uint32_t vmid = g_array_index(state->pending, BackupPending, i).vmid;
        const BackupGuest *guest = backup_guests_find(guests, vmid);

        if (guest == NULL || (strcmp(guest->node, self) == 0) != here) {
            continue;
        }
        BackupVmNode node = { .online = g_hash_table_contains(online, guest->node),
                              .online_since_s = here ? schedule->quorate_since_s : 0 };
        node.fails_over = !node.online && fails_over(schedule->cfs, vmid);
        if (backup_job_state_is_missed(state, &node, now_s)) {
            g_array_append_val(missed, vmid);
        }
    }
    for (guint i = 0; i < missed->len; i++) {
        backup_job_state_finish(state, g_array_index(missed, uint32_t, i),
                                "its node was offline, and the job has no repeat-missed");
    }
    return missed;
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

/* Fails the VMs that a job for one node names, but that have left that node. Clusters with a job
 * for each node list such a VM in several. Returns: (transfer full): their IDs */
static GArray *
fail_departed(const Schedule *schedule, BackupJobState *state, GHashTable *options)
{
    const char *node = g_hash_table_lookup(options, "node");
    g_autoptr(GArray) named =
        backup_vmid_list(node != NULL ? g_hash_table_lookup(options, "vmid") : NULL);
    g_autoptr(GPtrArray) ages = named->len > 0 ? backup_ages(schedule->cfs, NULL) : NULL;
    GArray *departed = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; ages != NULL && i < named->len; i++) {
        const BackupAge *vm = backup_ages_find(ages, g_array_index(named, uint32_t, i));

        if (vm != NULL && !vm->is_selected) {
            g_autofree char *failure = g_strdup_printf(
                "it is on node '%s', but the job is only for node '%s': remove the job's option "
                "'node'",
                vm->node, node);

            backup_job_state_add_failure(state, vm->vmid, failure);
            g_array_append_val(departed, vm->vmid);
        }
    }
    return departed;
}

/* The conditional write decides which node begins the run. */
static bool
begin_run(const Schedule *schedule, const QSection *job, BackupJobState *state, uint64_t version,
          GError **error)
{
    g_autoptr(GPtrArray) guests = backup_guests(schedule->cfs, error);

    if (guests == NULL) {
        return false;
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
    g_autoptr(GArray) departed = fail_departed(schedule, state, options);
    g_autoptr(GArray) missed = fail_missed(schedule, job, state, guests, state->run_s, false);
    g_autofree char *failure = vmids->len == 0 ? missing_selection(schedule->cfs, options) : NULL;
    if (failure != NULL) {
        backup_job_state_fail_run(state, failure);
    }
    if (!backup_job_state_write(schedule->cfs, q_section_id(job), state, version, error)) {
        return false;
    }
    q_info("backup job '%s' is due: %u %s", q_section_id(job), vmids->len,
           q_plural(vmids->len, "VM", "VMs"));
    report_vms(schedule, job, "is due again, but its previous run has not backed up VM", overdue);
    report_vms(schedule, job, "lists IDs for which there is no VM:", missing);
    report_vms(schedule, job, "is only for one node, and so has not backed up VM", departed);
    report_vms(schedule, job, MISSED, missed);
    if (failure != NULL) {
        report_failure(schedule, job, failure);
    }
    return true;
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
        begin_run(schedule, job, state, version, NULL); /* or again in a second */
    } else if (step != BACKUP_JOB_WAITS
               && backup_job_state_write(schedule->cfs, q_section_id(job), state, version, NULL)
               && step == BACKUP_JOB_MISSED) {
        report_failure(schedule, job, state->result);
    }
    return step == BACKUP_JOB_WAITS;
}

/* A VM on an offline node can stay pending for days, and must not hold up the others. */
static bool
check_idle(CfsClient *cfs, const char *id, const BackupJobState *state, GError **error)
{
    g_autoptr(GPtrArray) guests = backup_guests(cfs, error);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);

    for (guint i = 0; guests != NULL && i < state->pending->len; i++) {
        const BackupGuest *guest =
            backup_guests_find(guests, g_array_index(state->pending, BackupPending, i).vmid);

        if (guest != NULL && g_hash_table_contains(online, guest->node)) {
            return q_set_error(error, Q_ERROR_BUSY, "backup job '%s' is already running", id);
        }
    }
    return guests != NULL;
}

bool
backup_schedule_check_idle(CfsClient *cfs, const char *id, GError **error)
{
    g_autoptr(BackupJobState) state = backup_job_state_read(cfs, id, NULL, error);

    return state != NULL && check_idle(cfs, id, state, error);
}

static bool
begin_now(CfsClient *cfs, const QSection *job, int64_t now_s, GError **error)
{
    uint64_t version;
    g_autoptr(BackupJobState) state =
        backup_job_state_read(cfs, q_section_id(job), &version, error);

    if (state == NULL || !check_idle(cfs, q_section_id(job), state, error)) {
        return false;
    }
    if (state->run_s == now_s) { /* the time identifies a run */
        return q_set_error(error, Q_ERROR_CONFLICT, "the job has already run in this second");
    }
    /* Otherwise quorate-schedd would fail the run of a job that has just been disabled. */
    g_free(state->schedule);
    state->schedule = q_section_get_bool(job, "enabled", true)
                          ? g_strdup(q_section_get(job, "schedule", ""))
                          : NULL;
    state->since_s = now_s;
    return begin_run(&(Schedule){ .cfs = cfs }, job, state, version, error);
}

bool
backup_schedule_begin_now(CfsClient *cfs, const QSection *job, int64_t *run_s, GError **error)
{
    for (QWait wait = q_wait_begin(BEGIN_WAIT_MS, BEGIN_POLL_MS);;) {
        g_autoptr(GError) cause = NULL;

        *run_s = q_clock_wall_s();
        if (begin_now(cfs, job, *run_s, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &cause);
        }
    }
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

/* After a restart of this daemon, the task finds its archive and ends. */
static void
start_config_task(Schedule *schedule, const QSection *job, int64_t run_s)
{
    const char *id = q_section_id(job), *self = cfs_client_node(schedule->cfs);
    const int64_t *last_s = g_hash_table_lookup(schedule->config_runs, id);

    if (last_s != NULL && *last_s == run_s) {
        return;
    }
    g_hash_table_insert(schedule->config_runs, g_strdup(id), g_memdup2(&run_s, sizeof run_s));
    if (!backup_job_saves_config(job) || q_clock_wall_s() - run_s > BACKUP_GRACE_S
        || strcmp(q_section_get(job, "node", self), self) != 0) {
        return;
    }
    g_autoptr(JsonObject) arguments = q_json_with_string("id", id);
    g_autoptr(GError) error = NULL;
    TaskSpec spec = { .type = CONFIG_JOB_TASK,
                      .user = "root@pam",
                      .method = CONFIG_JOB_METHOD,
                      .arguments = arguments };
    json_object_set_int_member(arguments, "time", run_s);
    g_autofree char *upid = task_start(&spec, &error);
    if (upid == NULL) {
        config_job_report(schedule->cfs, job, run_s, error->message);
    }
}

/* Returns: whether @state was left as it is */
static bool
record_missed(const Schedule *schedule, const QSection *job, BackupJobState *state,
              uint64_t version, bool here)
{
    g_autoptr(GPtrArray) guests = backup_guests(schedule->cfs, NULL);
    g_autoptr(GArray) missed =
        guests != NULL ? fail_missed(schedule, job, state, guests, q_clock_wall_s(), here) : NULL;

    if (missed != NULL && missed->len > 0
        && backup_job_state_write(schedule->cfs, q_section_id(job), state, version, NULL)) {
        report_vms(schedule, job, MISSED, missed);
    }
    return missed != NULL && missed->len == 0;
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
        Q_BEST_EFFORT(backup_job_state_write(schedule->cfs, id, state, version, NULL));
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
            Q_BEST_EFFORT(cfs_txn_commit(schedule->cfs, txn, NULL, NULL));
        }
    }
}

/* ------------------------------------------------------------------ the background jobs */

static void
visit_job(Schedule *schedule, const QSection *job, bool sweeps)
{
    const char *id = q_section_id(job);
    uint64_t version;
    g_autoptr(BackupJobState) state = backup_job_state_read(schedule->cfs, id, &version, NULL);

    if (state == NULL) {
        return;
    }
    start_config_task(schedule, job, state->run_s); /* only for a run that is committed */
    bool unchanged = advance(schedule, job, state, version);
    if (state->pending->len == 0) {
        return;
    }
    BackupVmNode self = { .online = true, .online_since_s = schedule->quorate_since_s };
    bool is_late = backup_job_state_is_missed(state, &self, q_clock_wall_s());
    if (is_late
        && (!unchanged || has_task(id) || !record_missed(schedule, job, state, version, true))) {
        return;
    }
    start_task(schedule, id, state);
    if (unchanged && sweeps && record_missed(schedule, job, state, version, false)) {
        drop_destroyed_vms(schedule, id, state, version);
    }
}

static bool
visit_jobs(JobRun *run, GError **error)
{
    Schedule *schedule = run->data;

    if (schedule->starts == NULL) {
        schedule->starts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        schedule->config_runs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        schedule->invalid = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    }
    schedule->cfs = run->cfs;
    if (run->is_resumed || schedule->quorate_since_s == 0
        || schedule->quorate_since_s > q_clock_wall_s()) {
        schedule->quorate_since_s = q_clock_wall_s();
    }
    g_autoptr(QSectionConfig) config = backup_jobs_read(run->cfs, error);
    if (config == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    bool sweeps = q_clock_mono_ms() - schedule->swept_ms >= SWEEP_MS;
    if (!guest_import_check(run->cfs, NULL)) {
        schedule->quorate_since_s = 0;
        return true;
    }
    for (guint i = 0; i < jobs->len; i++) {
        visit_job(schedule, jobs->pdata[i], sweeps);
    }
    if (sweeps) {
        schedule->swept_ms = q_clock_mono_ms();
        remove_orphaned_states(schedule);
    }
    run->again_ms = jobs->len == 0 ? SWEEP_MS : 0;
    return true;
}

const JobRow backup_schedule_job = {
    .name = "backup-jobs",
    .action = "run the backup jobs",
    .run = visit_jobs,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = TICK_MS,
    .deadline_ms = 5 * 60 * 1000,
    .paths = { BACKUP_JOBS_FILE },
    .settle_ms = TICK_MS,
    .data_bytes = sizeof(Schedule),
};

static bool
report_dead_tasks(JobRun *run, GError **error)
{
    backup_task_notes_report();
    return true;
}

const JobRow backup_cleanup_job = {
    .name = "backup-cleanup",
    .run = report_dead_tasks,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = TICK_MS,
    .deadline_ms = 30 * 1000,
};
