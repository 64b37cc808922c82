#include <inttypes.h>
#include "backup/ages.h"
#include "backup/jobs.h"
#include "backup/weakness.h"
#include "base/property_string.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "monitor/checks/table.h"
#include "storage/restic/store.h"

#define ADVISED_RETENTION "keep-daily=7,keep-weekly=4"
#define ADVISED_STORAGE "nfs-backups"
#define ADVISED_CONFIG_DIR "/var/backups"

constexpr int OWNERS_CLUSTER_VERSION = 6; /* from which a job prunes only its own backups */

static bool
takes_backups(const QSection *storage)
{
    g_auto(GStrv) content = storage_section_content(storage);

    return !storage_section_is_disabled(storage) && !q_section_get_bool(storage, "read-only", false)
           && g_strv_contains((const char *const *)content, "backup");
}

static int
node_count(const Survey *survey, const QSection *storage)
{
    int count = 0;

    MONITOR_EACH_NODE (survey->cluster, node) {
        count += storage_section_is_on(storage, node->name);
    }
    return count;
}

/* Returns: (nullable): a storage for the VM's backups. The shared one with the most nodes comes
 * first, so that all VMs get the same. */
static const QSection *
advised_storage(Survey *survey, const BackupAge *backup)
{
    const StorageConfig *config = survey_storages(survey);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    const QSection *shared = nullptr, *local = nullptr;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *storage = storage_config_find(config, ids->pdata[i], nullptr);

        if (!takes_backups(storage) || !storage_section_is_on(storage, backup->node)) {
            continue;
        }
        if (!backup_storage_is_shared(config, ids->pdata[i])) {
            local = local ?: storage;
        } else if (shared == nullptr || node_count(survey, storage) > node_count(survey, shared)) {
            shared = storage;
        }
    }
    return shared ?: local;
}

static bool
is_enabled(const QSection *job)
{
    return q_section_get_bool(job, "enabled", true);
}

/* Returns: (nullable): the first enabled job that saves the configuration */
static const QSection *
find_config_job(const QSectionConfig *config)
{
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);

    for (guint i = 0; i < jobs->len; i++) {
        if (is_enabled(jobs->pdata[i]) && backup_job_saves_config(jobs->pdata[i])) {
            return jobs->pdata[i];
        }
    }
    return nullptr;
}

/* check_quality() would object to a job for the best storage that the VM has. */
static bool
lacks_storage(Survey *survey, const BackupAge *backup)
{
    const StorageConfig *config = survey_storages(survey);
    const QSection *storage = advised_storage(survey, backup);

    if (storage == nullptr || backup_storage_is_shared(config, q_section_id(storage))) {
        return storage == nullptr;
    }
    const char *weakness = backup_weakness(survey->cfs, config, backup->node, backup->vmid, false);
    return g_strcmp0(weakness, BACKUP_ON_SAME_NODE) == 0;
}

/* Advises one job for all of @backups. A job prunes the backups that carry its ID, so the ID must
 * not be that of an earlier job: it has the version of jobs.cfg, which only rises. */
static void
advise_job(Survey *survey, const GPtrArray *backups)
{
    uint64_t version = 0;
    g_autofree char *text = cfs_read_or_empty(survey->cfs, BACKUP_JOBS_FILE, &version, nullptr);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text ?: "");
    g_autofree char *id = g_strdup_printf("daily-%" PRIu64, version);
    const char *config_dir = find_config_job(config) == nullptr ? ADVISED_CONFIG_DIR : nullptr;
    const char *retention = cluster_version_at_least(survey->cfs, OWNERS_CLUSTER_VERSION)
                                ? ADVISED_RETENTION
                                : "keep-all=1";
    bool needs_storage = false;

    for (guint i = 0; i < backups->len && !needs_storage; i++) {
        needs_storage = lacks_storage(survey, backups->pdata[i]);
    }
    for (guint i = 0; i < backups->len; i++) {
        const BackupAge *backup = backups->pdata[i];
        const QSection *storage = needs_storage ? nullptr : advised_storage(survey, backup);
        Finding finding = { FINDING_NO_BACKUP_JOB,      backup->vmid,       .job = id,
                            .storage = ADVISED_STORAGE, .file = config_dir, .subject = retention,
                            .cause = "no-storage" };

        if (storage != nullptr) {
            finding.storage = q_section_id(storage);
            finding.subject = q_section_get(storage, "prune-backups", retention);
            finding.cause = restic_is_storage(storage) ? "restic" : nullptr;
        }
        finding_append(survey->findings, &finding);
    }
}

static bool
is_up_to_date(const BackupAge *backup)
{
    return backup->is_selected && backup->last_s != 0 && backup->overdue_job == nullptr;
}

static void
add_lack(Survey *survey, const BackupAge *backup)
{
    bool is_lost = backup->last_s == 0 && backup->made_s != 0;
    const QSection *storage = advised_storage(survey, backup);

    FOUND(survey,
          backup->last_s != 0              ? FINDING_BACKUP_OVERDUE
          : backup->overdue_job != nullptr ? FINDING_NO_BACKUP_OVERDUE
                                           : FINDING_NO_BACKUP,
          .vmid = backup->vmid, .node = backup->node, .job = backup->overdue_job,
          .name = is_lost ? backup->storage : nullptr,
          .storage = storage != nullptr ? q_section_id(storage) : nullptr,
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

        if (survey->vms != nullptr && !backup->is_selected) {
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
        advise_job(survey, unselected);
    }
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
    const char *next =
        backup_weakness(survey->cfs, storages, backup->node, backup->vmid, backup->leaves_node);
    const char *weakness = next ?: backup->weakness;
    if (weakness != nullptr) {
        FOUND(survey,
              g_str_equal(weakness, BACKUP_WITHOUT_DISKS) ? FINDING_BACKUP_WITHOUT_DISKS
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
    const QSection *job = find_config_job(config);
    if (job == nullptr) {
        FOUND(survey, FINDING_NO_CONFIG_BACKUP);
    } else if (!backup_has_config_success(survey->cfs)) {
        FOUND(survey, FINDING_CONFIG_NOT_BACKED_UP, .job = q_section_id(job),
              .target = survey->node);
    }
}
