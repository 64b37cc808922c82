#pragma once
#include "backup/vm.h"

/* The notification of type `vzdump`. */
typedef struct {
    const char *node;
    const char *job_id;  /* (nullable) */
    GHashTable *options; /* for notification-mode, mailto and mailnotification */
    GPtrArray *results;  /* (nullable): BackupResult */
    const char *failure; /* (nullable): of the task as a whole */
    const char *log;     /* (nullable) */
} BackupReport;

bool backup_report_submit(const BackupReport *report, GError **error);

/** backup_report_failure: of a backup that has no task to report it. Logs its own errors. */
void backup_report_failure(const char *job_id, GHashTable *options, const char *failure);
