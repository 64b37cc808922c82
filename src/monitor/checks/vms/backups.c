#include <inttypes.h>
#include "backup/ages.h"
#include "backup/jobs.h"
#include "backup/weakness.h"
#include "base/property_string.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "monitor/checks/table.h"
#include "storage/restic/store.h"

#define ADVISED_RETENTION "keep-daily=7,keep-weekly=4"
#define ADVISED_STORAGE "nfs-backups"
#define ADVISED_CONFIG_DIR "/var/backups"

constexpr int OWNERS_CLUSTER_VERSION = 6; /* from which a job prunes only its own backups */

static bool
has_content(const QSection *storage, const char *wanted)
{
    g_auto(GStrv) content = storage_section_content(storage);

    return g_strv_contains((const char *const *)content, wanted);
}

static bool
takes_backups(const QSection *storage)
{
    return !storage_section_is_disabled(storage) && !q_section_get_bool(storage, "read-only", false)
           && has_content(storage, "backup");
}

/* A shared storage comes first: that with the most nodes, then one that takes no disks. So all VMs
 * get the same, if they can. */
static int
rank_of(Survey *survey, const QSection *storage)
{
    int rank = !has_content(storage, "images");

    if (!backup_storage_is_shared(survey_storages(survey), q_section_id(storage))) {
        return 0;
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        rank += storage_section_is_on(storage, node->name) ? 2 : 0;
    }
    return rank;
}

/* Returns: (nullable): the best storage for the VM's backups to which check_quality() would not
 * object */
static const QSection *
advised_storage(Survey *survey, const BackupAge *backup)
{
    const StorageConfig *config = survey_storages(survey);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    g_autoptr(GuestFile) file = guest_file_read(survey->cfs, backup->node, backup->vmid, nullptr);
    const QSection *best = nullptr;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *storage = storage_config_find(config, ids->pdata[i], nullptr);

        if (!takes_backups(storage) || !storage_section_is_on(storage, backup->node)
            || (best != nullptr && rank_of(survey, storage) <= rank_of(survey, best))) {
            continue;
        }
        const char *weakness =
            backup_weakness(file ? file->config : nullptr, config, ids->pdata[i]);
        if (weakness == nullptr || g_str_equal(weakness, BACKUP_WITHOUT_DISKS)) {
            best = storage;
        }
    }
    return best;
}

static bool
is_enabled(const QSection *job)
{
    return q_section_get_bool(job, "enabled", true);
}

/* Returns: (nullable): the first job that will save the configuration again */
static const QSection *
find_config_job(const QSectionConfig *config, int64_t now_s)
{
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);

    for (guint i = 0; i < jobs->len; i++) {
        if (is_enabled(jobs->pdata[i]) && backup_job_saves_config(jobs->pdata[i])
            && backup_job_next(q_section_get(jobs->pdata[i], "schedule", ""), now_s) != 0) {
            return jobs->pdata[i];
        }
    }
    return nullptr;
}

/* Advises one job for each storage that @backups need. A job prunes the backups that carry its ID,
 * so the ID must not be that of an earlier job: it has the version of jobs.cfg, which only rises.
 */
static void
advise_jobs(Survey *survey, const GPtrArray *backups)
{
    uint64_t version = 0;
    g_autofree char *text = cfs_read_or_empty(survey->cfs, BACKUP_JOBS_FILE, &version, nullptr);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text ?: "");
    const char *config_dir =
        find_config_job(config, survey->cluster->now_s) == nullptr ? ADVISED_CONFIG_DIR : nullptr;
    bool has_owners = cluster_version_at_least(survey->cfs, OWNERS_CLUSTER_VERSION);
    g_autoptr(GPtrArray) storages = g_ptr_array_new(); /* for each of @backups */

    for (guint i = 0; i < backups->len; i++) {
        g_ptr_array_add(storages, (gpointer)advised_storage(survey, backups->pdata[i]));
    }
    bool needs_storage = g_ptr_array_find(storages, nullptr, nullptr);
    for (guint i = 0; i < backups->len; i++) {
        const BackupAge *backup = backups->pdata[i];
        const QSection *storage = needs_storage ? nullptr : storages->pdata[i];
        guint first = 0; /* of the VMs that get this storage */

        g_ptr_array_find(storages, needs_storage ? storages->pdata[0] : storage, &first);
        g_autofree char *id = first == 0 ? g_strdup_printf("daily-%" PRIu64, version)
                                         : g_strdup_printf("daily-%" PRIu64 "-%u", version, first);
        const char *retention =
            storage ? q_section_get(storage, "prune-backups", nullptr) : nullptr;
        FOUND(survey, FINDING_NO_BACKUP_JOB, backup->vmid, .name = backup->ended_job, .job = id,
              .storage = storage != nullptr ? q_section_id(storage) : ADVISED_STORAGE,
              .file = first == 0 ? config_dir : nullptr,
              .subject = has_owners ? retention ?: ADVISED_RETENTION : "keep-all=1",
              .cause = storage == nullptr           ? "no-storage"
                       : restic_is_storage(storage) ? "restic"
                                                    : nullptr);
    }
}

static bool
is_up_to_date(const BackupAge *backup)
{
    return backup->targets->len > 0 && backup->last_s != 0 && backup->overdue_job == nullptr;
}

static void
add_lack(Survey *survey, const BackupAge *backup)
{
    bool is_lost = backup->last_s == 0 && backup->made_s != 0;

    FOUND(survey,
          backup->last_s != 0              ? FINDING_BACKUP_OVERDUE
          : backup->overdue_job != nullptr ? FINDING_NO_BACKUP_OVERDUE
                                           : FINDING_NO_BACKUP,
          .vmid = backup->vmid, .node = backup->node, .job = backup->overdue_job,
          .name = is_lost ? backup->storage : nullptr,
          .storage = g_hash_table_lookup(backup->options, "storage"),
          .file = g_hash_table_lookup(backup->options, "dumpdir"),
          .age_s = backup->last_s != 0 ? MAX(survey->cluster->now_s - backup->last_s, 1) : 0);
}

void
check_backup_ages(Survey *survey)
{
    const char *why_not = nullptr;
    const GPtrArray *backups = survey_backups(survey, &why_not);
    g_autoptr(GPtrArray) unselected = g_ptr_array_new();

    if (backups == nullptr) {
        FOUND(survey, FINDING_BACKUPS_UNKNOWN, .reason = why_not);
        survey_unknown(survey, "backup/");
    }
    for (guint i = 0; backups != nullptr && i < backups->len; i++) {
        const BackupAge *backup = backups->pdata[i];

        if (survey->vms != nullptr && backup->options == nullptr) {
            g_ptr_array_add(unselected, (gpointer)backup);
        } else if (backup->overdue_job != nullptr
                   || (survey->vms != nullptr && !is_up_to_date(backup))) {
            add_lack(survey, backup);
        }
        if (backup->overdue_job == nullptr && backup->is_selected && backup->last_s == 0) {
            survey_unknown(survey, "backup/%u/", backup->vmid); /* an attempt is no backup yet */
        }
    }
    if (unselected->len > 0) {
        advise_jobs(survey, unselected);
    }
}

/* Returns: (nullable): a weakness, if each of the VM's jobs has one */
static const char *
weakness_of_jobs(Survey *survey, const BackupAge *backup)
{
    g_autoptr(GuestFile) file = guest_file_read(survey->cfs, backup->node, backup->vmid, nullptr);
    const char *weakness = nullptr;

    for (guint i = 0; file != nullptr && i < backup->targets->len; i++) {
        weakness =
            backup_weakness(file->config, survey_storages(survey), backup->targets->pdata[i]);
        if (weakness == nullptr) {
            break;
        }
    }
    return weakness;
}

/* For the backups that the VM has, or that its jobs make. */
static void
check_quality(Survey *survey, const BackupAge *backup)
{
    const StorageConfig *storages = survey_storages(survey);
    const QSection *storage =
        backup->storage ? storage_config_find(storages, backup->storage, nullptr) : nullptr;

    /* Nothing can be restored from a disabled storage, and the audit cannot read it. */
    if (storage != nullptr && storage_section_is_disabled(storage)) {
        FOUND(survey, FINDING_BACKUP_STORAGE_DISABLED, .vmid = backup->vmid,
              .storage = backup->storage);
        return;
    }
    const char *next = weakness_of_jobs(survey, backup);
    const char *weakness = next ?: backup->weakness;
    if (weakness != nullptr) {
        FOUND(survey,
              g_str_equal(weakness, BACKUP_WITHOUT_DISKS)     ? FINDING_BACKUP_WITHOUT_DISKS
              : g_str_equal(weakness, BACKUP_ON_SAME_STORAGE) ? FINDING_BACKUP_ON_SAME_STORAGE
                                                              : FINDING_BACKUP_ON_SAME_NODE,
              .vmid = backup->vmid, .cause = next != nullptr ? "job" : nullptr);
    }
}

void
check_backup_quality(Survey *survey)
{
    const GPtrArray *backups = survey_backups(survey, nullptr);

    for (guint i = 0; backups != nullptr && i < backups->len; i++) {
        if (is_up_to_date(backups->pdata[i])) {
            check_quality(survey, backups->pdata[i]);
        }
    }
}

/* A node of 0.5.0 records no steps, so any other failure in the result is one of the run. */
static void
check_last_run(Survey *survey, const char *job)
{
    g_autoptr(BackupJobState) state = backup_job_state_read(survey->cfs, job, nullptr, nullptr);

    if (state == nullptr) {
        return;
    }
    const char *failure = g_str_equal(state->result ?: "OK", "OK") ? nullptr : state->result;
    g_auto(GStrv) steps = q_split_list(state->failed_steps ?: "");
    bool is_named = false;
    for (char **step = steps; *step != nullptr; step++) {
        bool is_in_result = !g_str_equal(*step, BACKUP_STEP_RETENTION);

        is_named = is_named || is_in_result;
        if (g_str_equal(*step, BACKUP_STEP_CONFIGURATION)) {
            FOUND(survey, FINDING_CONFIG_BACKUP_FAILED, .job = job, .reason = failure);
        } else {
            FOUND(survey, FINDING_BACKUP_JOB_FAILED, .job = job, .cause = *step,
                  .reason = is_in_result ? failure : nullptr);
        }
    }
    if (failure != nullptr && !is_named) {
        FOUND(survey, FINDING_BACKUP_JOB_FAILED, .job = job, .cause = "run", .reason = failure);
    }
}

void
check_backup_jobs(Survey *survey)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(survey->cfs, nullptr);

    if (config == nullptr) {
        return; /* check_backup_ages() reports that */
    }
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    for (guint i = 0; i < jobs->len; i++) {
        if (is_enabled(jobs->pdata[i])) {
            check_last_run(survey, q_section_id(jobs->pdata[i]));
        }
    }
    const QSection *job = find_config_job(config, survey->cluster->now_s);
    if (job == nullptr) {
        FOUND(survey, FINDING_NO_CONFIG_BACKUP);
    } else if (!backup_has_config_success(survey->cfs)) {
        FOUND(survey, FINDING_CONFIG_NOT_BACKED_UP, .job = q_section_id(job),
              .target = survey->node);
    }
}
