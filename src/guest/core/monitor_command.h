#pragma once
#include "base/error.h"

/**
 * guest_monitor_check: whether a user other than root may send @line to QEMU's human monitor
 *
 * QEMU acts with its own rights on the host. So only listed commands pass: those that name no file,
 * program, socket or address of the host. A command that a later QEMU adds is refused.
 *
 * Errors: Q_ERROR_DENIED
 */
[[nodiscard]] bool guest_monitor_check(const char *line, GError **error);
