#include "backup/log.h"
#include <string.h>

void
backup_log_clear(BackupLog *log)
{
    if (log->vm != NULL) {
        g_string_free(log->vm, TRUE);
    }
    if (log->task != NULL) {
        g_string_free(log->task, TRUE);
    }
}

void
backup_log_begin_vm(BackupLog *log)
{
    log->vm = log->vm != NULL ? g_string_truncate(log->vm, 0) : g_string_new(NULL);
}

static void
add_line(BackupLog *log, const char *level, const char *text, bool is_progress)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *time = g_date_time_format(now, "%Y-%m-%d %H:%M:%S");
    g_autofree char *line = g_strdelimit(g_strdup_printf("%s: %s", level, text), "\r\n", ' ');

    log->print(line, log->data);
    if (log->vm != NULL) {
        g_string_append_printf(log->vm, "%s %s\n", time, line);
    }
    if (!is_progress) {
        log->task = log->task != NULL ? log->task : g_string_new(NULL);
        g_string_append_printf(log->task, "%s %s\n", time, line);
    }
}

static void
add_formatted(BackupLog *log, const char *level, const char *format, va_list args)
{
    g_autofree char *text = g_strdup_vprintf(format, args);

    add_line(log, level, text, false);
}

void
backup_info(BackupLog *log, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_formatted(log, "INFO", format, args);
    va_end(args);
}

void
backup_warn(BackupLog *log, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_formatted(log, "WARN", format, args);
    va_end(args);
}

void
backup_error(BackupLog *log, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_formatted(log, "ERROR", format, args);
    va_end(args);
}

void
backup_log_progress(BackupLog *log, const char *line)
{
    add_line(log, "INFO", line, true);
}

void
backup_log_say(const char *line, gpointer log)
{
    bool warns = g_str_has_prefix(line, "WARN: ");

    add_line(log, warns ? "WARN" : "INFO", warns ? line + strlen("WARN: ") : line, false);
}
