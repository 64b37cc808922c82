#pragma once
#include "base/error.h"

/* Folders (volumes of containers) as the tar archives that `tar+size` carries. */

bool transfer_send_folder(const char *path, int fd, GError **error);

/** transfer_receive_folder: @path: an empty folder; nothing is written beside it, whatever the
 *  archive names. Reads @fd to its end. Errors: also if the archive has none, or more follows */
bool transfer_receive_folder(const char *path, int fd, GError **error);
