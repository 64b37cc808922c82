#pragma once
#include "backup/hook.h"
#include "guest/power/lifecycle.h"

/* The backup of one VM, in a task's worker. */

typedef struct {
    GuestCall guest;     /* its vmid and its log are set here */
    GHashTable *options; /* from backup_options_merge() */
    const char *stream;  /* (nullable): backup_stream_path() to write to instead of a file */
    int protected_max;   /* protected archives of one VM on the storage; -1: no limit */
    const char *job;     /* (nullable): NULL for a manual backup */
    int64_t period_s;    /* of its job; 0: none */
    bool *is_compacted;  /* (inout): this task has compacted the storage since its last success */
    BackupLog *log;
    BackupHook hook; /* without the members of one VM */
} BackupRequest;

typedef struct {
    uint32_t vmid;
    char *name;
    char *failure;           /* NULL: the backup succeeded */
    bool interrupted;        /* it failed for a cause that will pass, such as HA or a migration */
    const char *failed_step; /* (nullable): a BACKUP_STEP_ word of core/job_state.h */
    int64_t started_s, duration_s;
    char *path; /* (nullable): of the archive */
    uint64_t size_bytes;
} BackupResult;

void backup_result_free(BackupResult *result);

/** backup_vm: logs its own failure. Returns: (transfer full) */
BackupResult *backup_vm(const BackupRequest *request, uint32_t vmid);
