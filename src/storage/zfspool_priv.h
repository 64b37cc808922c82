#pragma once
#include "storage/plugin.h"

/* What zfspool.c and zfspool_stage.c share. @name is a volume's, @what a dataset or a snapshot. */

const char *zfs_pool(const QSection *section);
char *zfs_dataset(const QSection *section, const char *name);
GHashTable *zfs_get(const char *what, const char *properties, bool deep, GError **error);
char *zfs_get_one(const char *what, const char *property, GError **error);

/** zfs_insist: zfs VERB FIRST [SECOND], for some seconds again while ZFS says "busy" */
bool zfs_insist(const char *verb, const char *first, const char *second, GError **error);
bool zfs_destroy(const char *what, GError **error); /* with its snapshots */

bool zfs_open(const QSection *section, const char *name, GError **error);
bool zfs_send(const QSection *section, const char *name, const char *base, const char *snapshot,
              int fd, GError **error);

extern const StorageStage zfs_stage;
