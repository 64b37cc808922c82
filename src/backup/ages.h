#pragma once
#include "cfs/client/client.h"
#include "storage/storage.h"

/* The time of each VM's last successful backup, compared with the jobs that select the VM. */

typedef struct {
    uint32_t vmid;
    char *node;
    int64_t last_s;      /* 0: it has no backup */
    bool is_selected;    /* by an enabled job */
    GPtrArray *targets;  /* of each such job that will run again: its storage; NULL: a directory */
    GHashTable *options; /* (nullable): of the overdue job, or else of the first of those */
    char *ended_job;     /* (nullable): such a job that will not run again */
    char *overdue_job;   /* (nullable): an enabled job that should have made a newer backup */
    char *weakness;      /* (nullable): each of its backups has had one; that of the last */
    int64_t made_s;      /* of the last success; later than @last_s if that backup is missing */
    char *storage, *writer; /* (nullable): where that was written, and by which node */
    JsonObject *place;      /* (nullable): its entry in BACKUP_SUCCESS_PLACES */
} BackupAge;

/** backup_ages: (transfer full) (element-type BackupAge): of all VMs, by rising ID */
GPtrArray *backup_ages(CfsClient *cfs, GError **error);
const BackupAge *backup_ages_find(const GPtrArray *ages, uint32_t vmid); /* (nullable) */

/** backup_is_truncated: an empty archive, or the last one of @age (nullable) if it has shrunk */
bool backup_is_truncated(const StorageVolume *backup, const BackupAge *age);

/** backup_lack_text: (transfer full) (nullable): a sentence for the user if the VM has no backup,
 *  or an overdue one */
char *backup_lack_text(CfsClient *cfs, uint32_t vmid);

/** backup_age_correct: call it when @deleted is gone. If that was its VM's last backup, the newest
 *  one that this node finds takes its place. */
bool backup_age_correct(CfsClient *cfs, StorageSet *set, const StorageVolume *deleted,
                        GError **error);
