#pragma once
#include "task/upid.h"

/* The log files of a task, for this folder: one in memory and one on the disk (archive.h). */

#define TASK_LOG_LIVE_MAX_BYTES (8 << 20) /* a longer log is read from the disk */

char *task_log_live_path(const char *upid); /* (transfer full) (nullable) */

/** task_log_create: @flags: for open(), beside O_WRONLY and O_CREAT. Returns: a descriptor or -1 */
int task_log_create(const char *path, int flags, GError **error);

/** task_log_status: (transfer full): what the final line says; NULL if there is none. @error says
 *  why the log cannot be read. */
char *task_log_status(const char *upid, GError **error);

/** task_log_conclude: (transfer full): the status of a task whose worker is done or gone. If the
 *  log has no final line, it gets one. */
char *task_log_conclude(const char *upid);

/** task_status_of_line: (transfer full): what the final line says; NULL if it is no final line. */
char *task_status_of_line(const char *line);

/** task_log_final: (transfer full): the final line for a status, with a newline. */
char *task_log_final(const GError *error, int warnings);

/** task_set_title: what ps shows. @padding: (nullable): as for task_main() */
void task_set_title(char *padding, const char *title);
