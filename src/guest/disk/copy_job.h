#pragma once
#include "guest/disk/copy.h"

/* The block job that copies the drive @key. A drive has one at a time: a mirror, or a backup job of
 * precopy.h. */

enum { COPY_JOB_STALL_MS = 120000, COPY_MONITOR_MS = 30000 };

char *copy_job_id(const char *key); /* (transfer full) */

/** copy_job_find: @job: (out) (transfer full): its row of query-block-jobs; NULL if there is none
 */
bool copy_job_find(const GuestCall *call, const char *key, JsonObject **job, GError **error);

/** copy_job_wait: until a mirror is ready, or a backup job has completed. Logs the progress.
 *  @target: the options of its target. @total_bytes: (out) (optional) */
bool copy_job_wait(const GuestCall *call, const char *key, JsonObject *target, int stall_ms,
                   int64_t *total_bytes, GError **error);

typedef struct {
    const GuestCall *call;
    const char *what;
    int64_t logged_ms;
} CopyLog;

/** copy_log_progress: logs a line every few seconds. @data: a CopyLog. Returns: true, as a callback
 *  of storage_copy() */
bool copy_log_progress(uint64_t done_bytes, uint64_t total_bytes, gpointer data);
