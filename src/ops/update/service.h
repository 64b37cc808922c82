#pragma once
#include "base/json.h"
#include "sys/file.h"

/* Until the doctor sees a change: nodes publish their links and conditions every 10 s. */
enum { UPDATE_SETTLE_MS = 15000 };

/**
 * update_service_start:
 *
 * For quorate-schedd. While a rolling update runs, it starts this node's task (node.h) in the
 * node's turn, and stops the update if the node whose turn it is does not go on. Otherwise it
 * sends no request. It lives as long as the process, and needs a main loop.
 */
void update_service_start(const char *program);

/** update_is_due: whether @state has work for a task of @node, which is in @boot */
bool update_is_due(JsonObject *state, const char *node, const char *boot);

/** update_task_lock: held by this node's task. Errors: Q_ERROR_BUSY */
QFileLock *update_task_lock(int wait_ms, GError **error);
