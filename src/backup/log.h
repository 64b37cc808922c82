#pragma once
#include "base/error.h"

/* The log of a backup task. Each line goes to the task log, to the log file of the current VM, and
 * into the notification. Set @print and @data, zero the rest. */
typedef struct {
    void (*print)(const char *line, gpointer data); /* "INFO: text", "WARN: text", "ERROR: text" */
    gpointer data;
    GString *vm;   /* (nullable): since backup_log_begin_vm(), with times */
    GString *task; /* (nullable): with times, without progress lines */
} BackupLog;

void backup_log_clear(BackupLog *log);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(BackupLog, backup_log_clear)

void backup_log_begin_vm(BackupLog *log);

void backup_info(BackupLog *log, const char *format, ...) G_GNUC_PRINTF(2, 3);
void backup_warn(BackupLog *log, const char *format, ...) G_GNUC_PRINTF(2, 3);
void backup_error(BackupLog *log, const char *format, ...) G_GNUC_PRINTF(2, 3);
void backup_log_progress(BackupLog *log, const char *line);
void backup_log_say(const char *line, gpointer log); /* a GuestCall.say */
