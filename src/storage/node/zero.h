#pragma once
#include <stdint.h>
#include "base/error.h"

/* Zeroing of block devices, so that no VM reads what was stored there before. */

/**
 * storage_zero_device:
 * @offset_bytes: a multiple of 4 KiB
 *
 * Makes the device @path read as zero from @offset_bytes to its end, durably. A device that cannot
 * zero by itself is written in full, which can take hours. Logs its progress.
 *
 * Errors: Q_ERROR_BUSY: after SIGTERM or SIGINT in a task or command, or as the guard has set it
 */
[[nodiscard]] bool storage_zero_device(const char *path, uint64_t offset_bytes, GError **error);

/** storage_zero_thin_device: likewise for a thin device, on which it allocates no new space. */
[[nodiscard]] bool storage_zero_thin_device(const char *path, uint64_t offset_bytes,
                                            GError **error);

/** storage_zero_set_guard: @guard (nullable) is called between the steps of each zeroing in this
 *  thread, and cancels it by failing. */
typedef bool (*StorageZeroGuard)(const void *data, GError **error);
void storage_zero_set_guard(StorageZeroGuard guard, const void *data);
