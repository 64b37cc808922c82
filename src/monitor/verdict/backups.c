#include <string.h>
#include "backup/ages.h"
#include "backup/jobs.h"
#include "backup/weakness.h"
#include "monitor/core/verdict.h"
#include "monitor/verdict/findings_priv.h"
#include "storage/core/storage_cfg.h"
#include "view/samples.h"

/* Returns: (nullable): a storage for the backups of @node. A shared one survives that node. */
static const char *
backup_storage(const StorageConfig *config, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    const char *local = NULL;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);
        g_auto(GStrv) content = storage_section_content(section);

        if (storage_section_is_disabled(section) || !storage_section_is_on(section, node)
            || q_section_get_bool(section, "read-only", false)
            || !g_strv_contains((const char *const *)content, "backup")) {
            continue;
        }
        if (storage_section_is_shared(section)) {
            return ids->pdata[i];
        }
        local = local != NULL ? local : ids->pdata[i];
    }
    return local;
}

/* Returns: (transfer full) (nullable) */
static JsonObject *
backup_finding(const BackupAge *backup, int64_t now_s)
{
    g_autofree char *age = verdict_age_text(now_s - backup->last_s);

    if (!backup->is_selected) {
        return ha_statement_new("no-backup-job", "warning",
                                "VM %u is not backed up: no backup job selects it", backup->vmid);
    }
    if (backup->last_s == 0 && backup->made_s != 0 && backup->storage != NULL) {
        return ha_statement_new(
            "no-backup", "warning",
            "VM %u has no backup: its last one on storage %s is missing or damaged", backup->vmid,
            backup->storage);
    }
    if (backup->last_s == 0) {
        return ha_statement_new("no-backup", "warning",
                                "VM %u has no backup, although a job selects it", backup->vmid);
    }
    if (backup->overdue_job == NULL) {
        return NULL;
    }
    JsonObject *finding =
        ha_statement_new("backup-overdue", "warning",
                         "VM %u has missed a backup: its last one is %s old", backup->vmid, age);
    json_object_set_int_member(finding, "age", now_s - backup->last_s);
    return finding;
}

static void
set_backup_command(JsonObject *finding, const BackupAge *backup, const char *storage)
{
    if (storage == NULL) {
        verdict_set(finding, "remedy", "Add a storage with the content type backup.");
    } else if (backup->is_selected) {
        verdict_set(finding, "command", "pvesh create /nodes/%s/vzdump --vmid %u --storage %s",
                    backup->node, backup->vmid, storage);
    } else {
        verdict_set(finding, "command",
                    "pvesh create /cluster/backup --vmid %u --schedule daily --storage %s "
                    "--prune-backups keep-last=3",
                    backup->vmid, storage);
    }
}

/* Returns: (transfer full) (nullable): for the backups that the VM has, or that its jobs make */
static JsonObject *
weak_backup_finding(CfsClient *cfs, const StorageConfig *storages, const BackupAge *backup)
{
    const char *next =
        backup_weakness(cfs, storages, backup->node, backup->vmid, backup->leaves_node);
    const char *kind = next != NULL ? next : backup->weakness;

    if (kind == NULL) {
        return NULL;
    }
    bool lacks_disks = strcmp(kind, BACKUP_WITHOUT_DISKS) == 0;
    JsonObject *finding =
        lacks_disks ? ha_statement_new(BACKUP_WITHOUT_DISKS, "warning",
                                       "The backups of VM %u contain no disk", backup->vmid)
                    : ha_statement_new(BACKUP_ON_SAME_NODE, "warning",
                                       "VM %u is backed up only to the node that has its disks",
                                       backup->vmid);
    verdict_set(finding, "remedy", "%s",
                next == NULL  ? "Run its backup job, or wait for it."
                : lacks_disks ? "Remove backup=0 from a disk, and run its backup job."
                              : "Give its backup job a shared storage, such as NFS, and run it.");
    return finding;
}

/* Nothing can be restored from a disabled storage, and the audit cannot read it.
 * Returns: (transfer full) (nullable) */
static JsonObject *
disabled_storage_finding(const StorageConfig *storages, const BackupAge *backup)
{
    const QSection *storage =
        backup->storage != NULL ? storage_config_find(storages, backup->storage, NULL) : NULL;

    if (storage == NULL || !storage_section_is_disabled(storage)) {
        return NULL;
    }
    JsonObject *finding =
        ha_statement_new("backup-storage-disabled", "warning",
                         "The last backup of VM %u cannot be checked: storage %s is disabled",
                         backup->vmid, backup->storage);
    verdict_set(finding, "command", "pvesm set %s --disable 0", backup->storage);
    return finding;
}

/* The doctor reports that there is no such job, or that one has failed. */
static void
add_config_backup(CfsClient *cfs, JsonArray *findings)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(cfs, NULL);
    g_autoptr(GPtrArray) jobs = config != NULL ? backup_jobs_list(config) : g_ptr_array_new();

    for (guint i = 0; i < jobs->len; i++) {
        const QSection *job = jobs->pdata[i];

        if (backup_job_saves_config(job) && q_section_get_bool(job, "enabled", true)
            && !backup_has_config_success(cfs)) {
            JsonObject *finding = ha_statement_new(
                "config-not-backed-up", "warning",
                "The cluster's configuration has no backup: its job has not succeeded yet");
            g_autofree char *id = g_shell_quote(q_section_id(job));

            verdict_set(finding, "command", "pvesh create /nodes/%s/config-backup --id %s",
                        cfs_client_node(cfs), id);
            json_array_add_object_element(findings, finding);
            return;
        }
    }
}

void
verdict_add_backups(Doctor *doctor, JsonArray *findings)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) ages = backup_ages(doctor->cluster->cfs, &error);
    g_autofree char *text = cfs_read(doctor->cluster->cfs, "storage.cfg", NULL, NULL, NULL);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);

    if (ages == NULL) {
        json_array_add_object_element(findings, ha_statement_new("backups-unknown", "unknown",
                                                                 "The backups are unknown: %s",
                                                                 error->message));
        return;
    }
    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];
        const BackupAge *backup = backup_ages_find(ages, vm->vmid);
        JsonObject *finding =
            backup != NULL ? backup_finding(backup, doctor->cluster->now_s) : NULL;

        if (finding != NULL) {
            set_backup_command(verdict_add_for_vm(findings, vm, finding), backup,
                               backup_storage(storages, vm->node));
        } else if (backup != NULL) {
            finding = disabled_storage_finding(storages, backup);
            if (finding == NULL) {
                finding = weak_backup_finding(doctor->cluster->cfs, storages, backup);
            }
            if (finding != NULL) {
                verdict_add_for_vm(findings, vm, finding);
            }
        }
    }
    add_config_backup(doctor->cluster->cfs, findings);
}
