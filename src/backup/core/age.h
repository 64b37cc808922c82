#pragma once
#include "backup/core/job_state.h"
#include "base/json.h"

typedef struct {
    uint32_t vmid;
    int64_t last_s;    /* the start of its last successful backup; 0: it has none */
    int64_t created_s; /* matters only without a backup; 0: unknown */
} BackupVmTimes;

/**
 * backup_is_overdue: whether a job that selects the VM has been due since its last backup.
 *
 * A VM that waits for its turn in that run is not overdue until the job is due a second time.
 */
bool backup_is_overdue(const BackupVmTimes *vm, const BackupJobState *state,
                       const BackupJobClock *clock);

/**
 * backup_success_text: (transfer full): the text of BACKUP_SUCCESS_FILE.
 *
 * The times matter most. If the text exceeds @max_bytes, the places of backups that are not known
 * to be missing are removed from @times until it fits.
 */
char *backup_success_text(JsonObject *times, size_t max_bytes);
