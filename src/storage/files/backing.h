#pragma once
#include "storage/config/set.h"

/** storage_check_backing_files: whether this node has the files that the qcow2 image at @path, or
 *  one of its backing files, names by an absolute path, and whether its VM may open them.
 *  What cannot be read passes.
 *  @section: of a storage that is mounted */
[[nodiscard]] bool storage_check_backing_files(const QSection *section, const char *path,
                                               GError **error);
