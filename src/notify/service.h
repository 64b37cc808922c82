#pragma once
#include "runner/runner.h"

/* The notification job of quorate-schedd. It runs on every node, as long as the process. */
typedef struct NotifyService NotifyService;

NotifyService *notify_service_new(Runner *runner);

/** notify_service_is_sender: whether this node is quorate and the cluster's sender. Any thread. */
bool notify_service_is_sender(const NotifyService *service);

/**
 * notify_log_failure:
 * @logged: (inout) (transfer full): the message that was last logged
 * @error: (nullable): %NULL after a success
 *
 * For a step that is retried every tick: logs each failure once, and none that a retry resolves.
 */
void notify_log_failure(char **logged, const char *action, const GError *error);
