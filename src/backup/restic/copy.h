#pragma once
#include "storage/restic/repository.h"

/* One run of `restic copy`, between two repositories with any passwords and backends. */

typedef struct {
    int64_t kib_s; /* 0: no limit */
    void (*say)(const char *line, gpointer data);
    gpointer data;
} ResticCopy;

/**
 * restic_copy:
 * @snapshots: (element-type ResticSnapshot): of @source; they are copied in this order
 * @error: Q_ERROR_BUSY after a signal
 *
 * The caller holds the locks. restic skips a snapshot that has been deleted, and still succeeds.
 */
bool restic_copy(const ResticCopy *options, const ResticRepository *source,
                 const ResticRepository *target, const GPtrArray *snapshots, GError **error);
