#pragma once
#include "backup/archive.h"

/* Copies the devices of an archive into volumes, or only checks them. */

typedef struct {
    StorageSet *set;
    const char *volumes[VMA_DEVICES_MAX + 1]; /* by device ID: a new volume; NULL: not written */
    int64_t kib_s;                            /* of stored data; 0: no limit */
    void (*say)(const char *line, gpointer data);
    gpointer data;
} BackupExtract;

/** backup_extract: reads @archive to its end, and prints the progress. True only if all of it is
 *  intact and on disk. Errors: also Q_ERROR_BUSY after q_stop_take() */
bool backup_extract(BackupArchive *archive, const BackupExtract *extract, GError **error);
