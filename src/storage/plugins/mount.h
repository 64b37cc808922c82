#pragma once
#include "storage/core/storage_cfg.h"

/** storage_mount: runs @argv, which mounts the storage at its `path`, unless that is mounted. */
bool storage_mount(const QSection *section, const char *const *argv, GError **error);
