#pragma once
#include "backup/files/appliance.h"

/* The files of a backup as one tree, "/VOLUME/PATH", and the responses of channel.h about it.
 * @path is canonical. */

GBytes *file_tree_list(Appliance *appliance, const char *path, GError **error); /* JSON */

/** file_tree_download: sends all frames to @fd, except for an error */
bool file_tree_download(Appliance *appliance, const char *path, bool as_tar, int fd,
                        GError **error);
