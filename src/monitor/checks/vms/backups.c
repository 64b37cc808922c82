#include <string.h>
#include "backup/ages.h"
#include "backup/config_job.h"
#include "backup/jobs.h"
#include "backup/weakness.h"
#include "monitor/checks/table.h"

/* Returns: (nullable): a storage for the backups of @node. A shared one survives that node. */
static const char *
backup_storage(const StorageConfig *config, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    const char *local = nullptr;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], nullptr);
        g_auto(GStrv) content = storage_section_content(section);

        if (storage_section_is_disabled(section) || !storage_section_is_on(section, node)
            || q_section_get_bool(section, "read-only", false)
            || !g_strv_contains((const char *const *)content, "backup")) {
            continue;
        }
        if (storage_section_is_shared(section)) {
            return q_section_id(section);
        }
        local = local ?: q_section_id(section);
    }
    return local;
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

    FOUND(survey,
          !backup->is_selected             ? FINDING_NO_BACKUP_JOB
          : backup->last_s != 0            ? FINDING_BACKUP_OVERDUE
          : backup->overdue_job != nullptr ? FINDING_NO_BACKUP_OVERDUE
                                           : FINDING_NO_BACKUP,
          .vmid = backup->vmid, .node = backup->is_selected ? backup->node : nullptr,
          .job = backup->overdue_job, .name = is_lost ? backup->storage : nullptr,
          .storage = backup_storage(survey_storages(survey), backup->node),
          .age_s = backup->last_s != 0 ? MAX(survey->cluster->now_s - backup->last_s, 1) : 0);
}

void
check_backup_ages(Survey *survey)
{
    const char *why_not = nullptr;
    const GPtrArray *backups = survey_backups(survey, &why_not);

    if (backups == nullptr) {
        FOUND(survey, FINDING_BACKUPS_UNKNOWN, .reason = why_not);
        survey_unknown(survey, "backup/");
    }
    for (guint i = 0; backups != nullptr && i < backups->len; i++) {
        const BackupAge *backup = backups->pdata[i];

        if (backup->overdue_job != nullptr || (survey->vms != nullptr && !is_up_to_date(backup))) {
            add_lack(survey, backup);
        }
        if (backup->overdue_job == nullptr && backup->is_selected && backup->last_s == 0) {
            survey_unknown(survey, "backup/%u/", backup->vmid); /* an attempt is no backup yet */
        }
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

void
check_config_backup(Survey *survey)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(survey->cfs, nullptr);
    g_autoptr(GPtrArray) jobs = config != nullptr ? backup_jobs_list(config) : g_ptr_array_new();
    const char *first = nullptr;

    for (guint i = 0; i < jobs->len; i++) {
        const char *id = q_section_id(jobs->pdata[i]);

        if (!backup_job_saves_config(jobs->pdata[i])
            || !q_section_get_bool(jobs->pdata[i], "enabled", true)) {
            continue;
        }
        first = first ?: id;
        g_autoptr(BackupJobState) state = backup_job_state_read(survey->cfs, id, nullptr, nullptr);
        if (state != nullptr && state->result != nullptr
            && strstr(state->result, CONFIG_JOB_FAILED) != nullptr) {
            FOUND(survey, FINDING_CONFIG_BACKUP_FAILED, .job = id, .reason = state->result);
        }
    }
    if (first == nullptr && config != nullptr) {
        FOUND(survey, FINDING_NO_CONFIG_BACKUP);
    } else if (first != nullptr && !backup_has_config_success(survey->cfs)) {
        FOUND(survey, FINDING_CONFIG_NOT_BACKED_UP, .job = first, .target = survey->node);
    }
}
