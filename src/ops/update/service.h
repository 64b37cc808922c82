#pragma once
#include "runner/runner.h"
#include "sys/file.h"

/* While a rolling update runs, starts this node's task (node.h) in the node's turn, and stops the
 * update if the node whose turn it is makes no progress. */
extern const JobRow update_service_job;

/** update_task_lock: held by this node's task. Errors: Q_ERROR_BUSY */
QFileLock *update_task_lock(int wait_ms, GError **error);
