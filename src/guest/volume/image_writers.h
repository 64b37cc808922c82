#pragma once
#include <stdint.h>
#include "base/error.h"

/** image_check_no_writer: nothing can write to the local volume @volid at @path at this moment.
 *  @is_running: of VM @vmid; VMs and loop devices are then not found.
 *  Errors: Q_ERROR_CONFLICT names the writer */
[[nodiscard]] bool image_check_no_writer(const char *path, const char *volid, uint32_t vmid,
                                         bool is_running, GError **error);
