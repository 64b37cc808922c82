#pragma once
#include "sys/file.h"

/**
 * update_service_start:
 *
 * For quorate-schedd. While a rolling update runs, it starts this node's task (node.h) in the
 * node's turn, and stops the update if the node whose turn it is does not go on. Otherwise it
 * sends no request. It lives as long as the process, and needs a main loop.
 */
void update_service_start(const char *program);

/** update_task_lock: held by this node's task. Errors: Q_ERROR_BUSY */
QFileLock *update_task_lock(int wait_ms, GError **error);
