#pragma once
#include "base/error.h"

/* The progress lines of a backup or restore. Set the first two fields and zero the rest. */
typedef struct {
    uint64_t total_bytes;
    int64_t started_ms;

    int64_t printed_ms; /* since the start */
    uint64_t printed_bytes;
} BackupProgress;

/**
 * backup_progress_line:
 *
 * A line is due at most once a second: when the percentage has changed, or after 10 s. The line for
 * 100% is always due, once.
 *
 * Returns: (transfer full) (nullable): " 45% (1.8 GiB of 4.0 GiB) in 3s, 614.4 MiB/s, 4s left"
 */
char *backup_progress_line(BackupProgress *progress, uint64_t done_bytes, int64_t now_ms);

char *backup_size_text(uint64_t bytes);      /* (transfer full): "1.8 GiB" */
char *backup_duration_text(int64_t seconds); /* (transfer full): "00:01:05" */
