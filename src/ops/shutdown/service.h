#pragma once
#include "runner/runner.h"

/* Makes this node join a cluster shutdown, and starts its tasks (tasks.h). */
extern const JobRow shutdown_service_job;

/** shutdown_service_launch: starts the task that is due, unless one is running. */
bool shutdown_service_launch(GError **error);
