#pragma once
#include <sys/types.h>
#include "base/error.h"

/*
 * Linux feeds a watchdog when its last descriptor is closed without the magic character, also by
 * the death of a process. The holder is a child of quorate-watchdogd that only keeps a copy of the
 * descriptor, so that the daemon's death feeds nothing (S27). A lock on the file @path identifies
 * it.
 */

/** watchdog_holder_start: Returns: the pid of the new child; -1 on error. @fd: of the device */
pid_t watchdog_holder_start(const char *path, int fd, GError **error);

/** watchdog_holder_runs: also if an earlier watchdogd started it. */
bool watchdog_holder_runs(const char *path);

/** watchdog_holder_stop: kills it and waits briefly for its exit. This feeds the device unless the
 *  caller has it open. */
void watchdog_holder_stop(const char *path);
