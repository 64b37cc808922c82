#pragma once
#include "base/error.h"
#include "base/ranges.h"

/* Compares and copies parts of two raw images, which are files or block devices of the same size.
 * @ranges (base/ranges.h) may reach beyond their end. */

/** raw_ranges_equal: stops at the first difference. Images of two sizes are not equal. */
bool raw_ranges_equal(const char *first, const char *second, const GArray *ranges, bool *equal,
                      GError **error);

/** raw_ranges_copy: writes only the blocks that differ, and flushes them. */
bool raw_ranges_copy(const char *from, const char *to, const GArray *ranges, GError **error);

/** raw_image_size: in bytes */
bool raw_image_size(const char *path, uint64_t *size_bytes, GError **error);
