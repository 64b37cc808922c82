#pragma once
#include "ops/ops.h"

/**
 * report_archive_write:
 * @path: (nullable): NULL is a file in the current directory, named after the node and the time
 *
 * Writes the archive of `pvecm report`. It needs no quorum. What cannot be collected is a warning,
 * and is listed in the archive.
 */
bool report_archive_write(Ops *ops, const char *path, GError **error);
