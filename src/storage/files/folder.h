#pragma once
#include <sys/statvfs.h>
#include "storage/config/reports.h"
#include "storage/config/set.h"
#include "storage/core/storage_cfg.h"

/* The folder that a storage of files lives in: mounted, there, with room. Never waits long: who
 * asks a dead server would be held for ever, so a thread does and is left behind. */

bool storage_folder_is_mounted(const char *path);
/** storage_folder_mount: (transfer full) (nullable): source and type of the top mount at @path */
char **storage_folder_mount(const char *path);

/** storage_folder_attach: checks the definition, and the mount that `is_mountpoint` demands. */
bool storage_folder_attach(const QSection *section, GError **error);
/** storage_folder_responds: whether the directory exists and its server responds */
bool storage_folder_responds(const char *path, GError **error);

/** storage_folder_activate: makes what `create-base-path` and `create-subdirs` say; refuses a path
 *  that `is_mountpoint` wants mounted and is not. */
bool storage_folder_activate(const QSection *section, GError **error);
void storage_folder_status(const QSection *section, StorageStatus *status);
void storage_folder_status_of(const char *path, StorageStatus *status);

void storage_folder_fill_status(const struct statvfs *fs, StorageStatus *status);
