#pragma once
#include "backup/core/job_state.h"
#include "backup/core/selection.h"
#include "cfs/client/client.h"
#include "sys/file.h"

/* Backup jobs in the cluster filesystem: jobs.cfg, their shared state, and the VMs to select from.
 */

#define BACKUP_STATE_DIR "priv/backup-state"
#define BACKUP_JOB_METHOD "vzdump_job" /* the task that does a node's part of a run */

QSectionConfig *backup_jobs_read(CfsClient *cfs, GError **error); /* (transfer full) */
GPtrArray *backup_jobs_list(const QSectionConfig *config);        /* container: QSection */
QSection *backup_jobs_find(const QSectionConfig *config, const char *id, GError **error);

/** backup_job_next: the first time of @schedule after @after_s, in local time; 0: none or invalid
 */
int64_t backup_job_next(const char *schedule, int64_t after_s);

char *backup_job_state_path(const char *id); /* (transfer full) */

/** backup_job_state_read: @version: (out) (optional): for backup_job_state_write() */
BackupJobState *backup_job_state_read(CfsClient *cfs, const char *id, uint64_t *version,
                                      GError **error);
bool backup_job_state_write(CfsClient *cfs, const char *id, const BackupJobState *state,
                            uint64_t version, GError **error) Q_MUST_CHECK;

/** backup_job_lock: held by the task of job @id on this node. */
QFileLock *backup_job_lock(const char *id, int wait_ms, GError **error);

typedef struct {
    uint32_t vmid;
    char *node;
    char *pool; /* (nullable) */
} BackupGuest;

/** backup_guests: (transfer full) (element-type BackupGuest): all VMs of the cluster, by rising ID
 */
GPtrArray *backup_guests(CfsClient *cfs, GError **error);
const BackupGuest *backup_guests_find(GPtrArray *guests, uint32_t vmid); /* or NULL */

/** backup_guests_select: (transfer full) (element-type uint32_t): those that @options select */
GArray *backup_guests_select(GPtrArray *guests, GHashTable *options);

/** backup_record_success: in BACKUP_SUCCESS_FILE. @storage: (nullable) */
bool backup_record_success(CfsClient *cfs, uint32_t vmid, int64_t started_s, const char *storage,
                           GError **error);

/** backup_record_new: the same for a backup that was just made. @weakness: of backup_weakness()
 *  @storage: (nullable) @path: of its archive */
bool backup_record_new(CfsClient *cfs, uint32_t vmid, int64_t started_s, const char *weakness,
                       const char *storage, const char *path, GError **error);
/** backup_record_found: does nothing unless the last backup is still the one of @made_s */
bool backup_record_found(CfsClient *cfs, uint32_t vmid, int64_t made_s, int64_t found_s,
                         GError **error);

/* In an entry of BACKUP_SUCCESS_PLACES: when a node last compared it with its storage. */
#define BACKUP_PLACE_SEEN "seen"

/** backup_record_seen: @vmids: (element-type uint32_t) */
bool backup_record_seen(CfsClient *cfs, const GArray *vmids, int64_t time_s, GError **error);

bool backup_record_config_success(CfsClient *cfs, int64_t started_s, GError **error);
bool backup_has_config_success(CfsClient *cfs);

/** backup_forget_vm: for a VM that is destroyed. @purge: also removes it from the jobs, and the
 * jobs that were for this VM alone */
bool backup_forget_vm(CfsClient *cfs, uint32_t vmid, bool purge, GError **error);
