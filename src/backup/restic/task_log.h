#pragma once
#include <glib.h>

/* Where a task on a whole storage writes its lines. */
typedef struct {
    void (*say)(const char *line, gpointer data);
    void (*warn)(const char *line, gpointer data);
    gpointer data;
} ResticTaskLog;

typedef enum { RESTIC_INFO, RESTIC_WARNING } ResticLogLevel;

void restic_task_log(const ResticTaskLog *log, ResticLogLevel level, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
