#include "preflight/jobs.h"
#include <string.h>
#include "backup/core/selection.h"
#include "replication/core/job.h"

/* ------------------------------------------------------------------ replication */

/* (nullable) */
static const char *
target_of(const ReplicationJob *job, uint32_t vmid, const char *home)
{
    if (job->vmid != vmid || job->disabled || job->remove_job != NULL)
        return NULL;
    return replication_job_peer(job, home);
}

bool
preflight_replicates(const GPtrArray *jobs, uint32_t vmid, const char *home, const char *target)
{
    for (guint i = 0; i < jobs->len; i++) {
        if (g_strcmp0(target_of(jobs->pdata[i], vmid, home), target) == 0)
            return true;
    }
    return false;
}

GPtrArray *
preflight_lost_replicas(const GPtrArray *before, const GPtrArray *after, const PreflightVm *vm)
{
    GPtrArray *nodes = g_ptr_array_new();

    for (guint i = 0; i < before->len; i++) {
        const char *target = target_of(before->pdata[i], vm->vmid, vm->node);

        if (target != NULL && !preflight_replicates(after, vm->vmid, vm->node, target))
            g_ptr_array_add(nodes, (char *)target);
    }
    return nodes;
}

/* ------------------------------------------------------------------ backups */

/* The enabled jobs that have their storage. */
typedef struct {
    QSectionConfig *config;
    GPtrArray *selections; /* BackupSelection */
    bool saves_config;
} Backups;

static void
backups_clear(Backups *backups)
{
    g_ptr_array_unref(backups->selections);
    q_section_config_free(backups->config);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Backups, backups_clear)

static bool
is_enabled(const QSection *job)
{
    return strcmp(q_section_type(job), BACKUP_JOB_TYPE) == 0
           && q_section_get_bool(job, "enabled", true);
}

/* @key: of the job. Returns: (nullable): the storage that it names, if that cannot be used */
static const char *
missing_storage(const QSection *job, const char *key, const StorageConfig *storages)
{
    const char *id = q_section_get(job, key, NULL);
    const QSection *storage = id != NULL ? storage_config_find(storages, id, NULL) : NULL;

    return storage == NULL || q_section_get_bool(storage, "disable", false) ? id : NULL;
}

static Backups
read_backups(const PreflightBackups *files)
{
    Backups backups = { .config = q_section_config_parse(files->jobs_text),
                        .selections =
                            g_ptr_array_new_with_free_func((GDestroyNotify)backup_selection_free) };
    const GPtrArray *jobs = q_section_config_sections(backups.config);

    for (guint i = 0; i < jobs->len; i++) {
        const QSection *job = jobs->pdata[i];

        if (!is_enabled(job) || missing_storage(job, "storage", files->storages) != NULL)
            continue;
        g_autoptr(GHashTable) options = backup_job_options(job);
        g_ptr_array_add(backups.selections, backup_selection_new(options));
        backups.saves_config |= backup_job_saves_config(job)
                                && !missing_storage(job, BACKUP_CONFIG_STORAGE, files->storages);
    }
    return backups;
}

static bool
covers(const Backups *backups, const PreflightVm *vm)
{
    for (guint i = 0; i < backups->selections->len; i++) {
        if (backup_selection_has(backups->selections->pdata[i], vm->vmid, vm->node, vm->pool))
            return true;
    }
    return false;
}

void
preflight_compare_backups(JsonArray *consequences, const PreflightBackups *before,
                          const PreflightBackups *after, const GArray *vms)
{
    g_auto(Backups) old = read_backups(before);
    g_auto(Backups) new = read_backups(after);
    const GPtrArray *jobs = q_section_config_sections(new.config);

    for (guint i = 0; i < jobs->len; i++) {
        const QSection *job = jobs->pdata[i];
        const char *storage = missing_storage(job, "storage", after->storages);

        if (is_enabled(job) && storage != NULL
            && missing_storage(job, "storage", before->storages) == NULL)
            FINDING_ADD(consequences, FINDING_WILL_FAIL_BACKUP_JOB, .job = q_section_id(job),
                        .storage = storage);
    }
    for (guint i = 0; i < vms->len; i++) {
        const PreflightVm *vm = &g_array_index(vms, PreflightVm, i);

        if (covers(&old, vm) && !covers(&new, vm))
            FINDING_ADD(consequences, FINDING_WILL_LOSE_BACKUP, .vmid = vm->vmid);
    }
    if (old.saves_config && !new.saves_config)
        FINDING_ADD(consequences, FINDING_WILL_END_CONFIG_BACKUP);
}
