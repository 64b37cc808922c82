#pragma once
#include "task/task.h"

/* The worker's own side, for `quorate task`. */

typedef struct {
    const Upid *upid;
    const char *text;      /* the UPID */
    const char *method;    /* as in TaskSpec */
    JsonObject *arguments; /* never NULL */
    const char *client;    /* (nullable) */
} TaskWork;

/** TaskRunFunc: does the work; what it prints to standard output is the log.
 *  @warnings: (out): lines printed with "WARN: " */
typedef bool (*TaskRunFunc)(const TaskWork *work, int *warnings, GError **error);

/** task_main: `quorate task new [PADDING]`: reads the specification as JSON from standard input (a
 *  seekable file), writes the UPID or "error WHY" as a line to standard output, and runs the task.
 *  @padding: (nullable): the last string of main()'s argv; the process title overwrites argv up to
 *  its end
 *  Returns: the exit status: 0 if the task ended OK or with warnings */
int task_main(char *padding, TaskRunFunc run);
