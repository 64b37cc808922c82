#pragma once
#include <stdint.h>
#include "base/error.h"

/** image_check_no_writer: nothing can write to the local volume @volid at @path at this moment.
 *  VM @vmid must not be running. Errors: Q_ERROR_CONFLICT names the writer */
bool image_check_no_writer(const char *path, const char *volid, uint32_t vmid, GError **error);
