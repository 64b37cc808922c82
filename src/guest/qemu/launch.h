#pragma once
#include <glib.h>
#include "guest/confine/restriction.h"

/**
 * guest_launch:
 * @argv: NULL-terminated
 * @variable: "NAME=value" added to QEMU's environment
 * @restriction: (transfer full) (nullable): its descriptors are closed here once QEMU has them
 * @urgent: QEMU's session has a higher CPU weight until it responds
 * @output: (out) (transfer full): what QEMU printed while it came up, "" if nothing
 *
 * Runs QEMU as a session of its own, in the caller's cgroup, with the environment and limits of
 * guest/qemu/process_setup.h, and waits until it answers on its socket. It is not told to make
 * itself a daemon: that would show two processes of one guest for a moment. It becomes a child of
 * init when the caller ends.
 *
 * Returns: false with Q_ERROR_IO and QEMU's own words if it ended, Q_ERROR_TIMEOUT if it does not
 *   answer: it has been killed then
 */
bool guest_launch(uint32_t vmid, const char *const *argv, const char *variable,
                  Restriction *restriction, int timeout_ms, bool urgent, char **output,
                  GError **error);

#define GUEST_HELPER_FD 3

/** guest_launch_helper: runs a program that serves QEMU in the same way, and does not wait for it.
 *  It has @fd as GUEST_HELPER_FD, and writes to @log_path. */
bool guest_launch_helper(const char *const *argv, int fd, const char *log_path, GError **error);

/** guest_launch_daemon: likewise runs a program that daemonizes, and waits until it has done so.
 *  @restriction: (nullable). Errors: Q_ERROR_IO with its output, Q_ERROR_TIMEOUT */
bool guest_launch_daemon(const char *const *argv, Restriction *restriction, const char *log_path,
                         int timeout_ms, GError **error);
