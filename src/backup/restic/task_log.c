#include "backup/restic/task_log.h"

void
restic_task_log(const ResticTaskLog *log, ResticLogLevel level, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    (level == RESTIC_WARNING ? log->warn : log->say)(line, log->data);
}
