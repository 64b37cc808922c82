#pragma once
#include "base/section_config.h"

/* Which VMs a backup is for: the options `vmid`, `all`, `exclude`, `pool` and `node`. */

#define BACKUP_JOBS_FILE "jobs.cfg"
#define BACKUP_JOB_TYPE "vzdump"       /* of its sections that are backup jobs */
#define BACKUP_CONFIG_DIR "config-dir" /* a job with this key also saves the configuration */
#define BACKUP_CONFIG_STORAGE "config-storage" /* likewise, in the catalog of a restic storage */
#define BACKUP_CONFIG_KEYS BACKUP_CONFIG_DIR " " BACKUP_CONFIG_STORAGE

bool backup_job_saves_config(const QSection *job);

/* In the cluster filesystem: {"VMID": Unix time of the start of its last successful backup}. */
#define BACKUP_SUCCESS_FILE "backup-success.json"
#define BACKUP_SUCCESS_WEAK "weak"     /* {"VMID": word}: all its backups have had a weakness */
#define BACKUP_SUCCESS_CONFIG "config" /* in place of a VMID: the cluster's configuration */
/* {"VMID": {"storage", "node", "found", FORMAT}} in that file: where the last backup was written.
 * While it is missing there or truncated, "found" is the time of the newest one that exists, or 0.
 * FORMAT, such as "vma.zst", has the archive's size: another program may compress it later. */
#define BACKUP_SUCCESS_PLACES "places"

typedef struct BackupSelection BackupSelection;

/** backup_selection_new: @options: name -> value */
BackupSelection *backup_selection_new(GHashTable *options);
void backup_selection_free(BackupSelection *selection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupSelection, backup_selection_free)

/** backup_selection_has: @pool: (nullable): the pool of the VM */
bool backup_selection_has(const BackupSelection *selection, uint32_t vmid, const char *node,
                          const char *pool);

/** backup_selection_check: Errors: Q_ERROR_INVALID, blaming an option: there is no selection, or
 *  there are two */
[[nodiscard]] bool backup_selection_check(GHashTable *options, GError **error);

/** backup_vmid_list: (transfer full) (element-type uint32_t): the IDs in @text (nullable), sorted,
 *  each once */
GArray *backup_vmid_list(const char *text);

/** backup_job_options: (transfer full): the keys of a section of jobs.cfg, name -> value */
GHashTable *backup_job_options(const QSection *job);

/* The VMs that any job selects, whether it is enabled or not. */
typedef struct BackupCoverage BackupCoverage;

BackupCoverage *backup_coverage_new(const char *jobs_text); /* NULL: no file */
void backup_coverage_free(BackupCoverage *coverage);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupCoverage, backup_coverage_free)

bool backup_coverage_has(const BackupCoverage *coverage, uint32_t vmid, const char *node,
                         const char *pool);
