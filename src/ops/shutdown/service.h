#pragma once
#include "base/error.h"

/** shutdown_service_start: for quorate-schedd. Makes this node join a cluster shutdown, and starts
 *  its tasks (tasks.h). While there is quorum and no shutdown, it sends no request. */
void shutdown_service_start(const char *program);

/** shutdown_service_launch: starts the task that is due, unless one is running. */
bool shutdown_service_launch(GError **error);
