#pragma once
#include "storage/plugins/plugin.h"

/* Forks (fork.h) on ZFS, for the files zfspool*.c. @what is a dataset or a snapshot. */

bool zfs_fork(const QSection *section, const char *from, const char *snapshot, const char *to,
              GError **error);
bool zfs_fork_reclaim(const QSection *section, const char *name, GError **error);

/** zfs_fork_hides: whether a snapshot of this name exists only because a fork depends on it. */
bool zfs_fork_hides(const char *snapshot);
bool zfs_fork_hides_newest(const char *dataset); /* of its snapshots */

/** zfs_fork_depends_on: whether a volume is a clone of @what, or of one of its snapshots. */
bool zfs_fork_depends_on(const char *what);

/** zfs_fork_detach: for @what of which that is true. A snapshot is gone from all lists afterwards,
 *  and a dataset can be destroyed. */
bool zfs_fork_detach(const char *what, GError **error);

/** zfs_fork_rename: renames the unmounted dataset @from. zfs-fuse refuses that while a clone of it
 *  is mounted, so the forks of one that @is_file are unmounted meanwhile. */
bool zfs_fork_rename(const char *from, const char *to, bool is_file, GError **error);

/** zfs_fork_free: destroys the volume @dataset. A replica or a volume that is set aside is only
 *  renamed while another tool holds or has cloned one of its snapshots (zfs_discard()). */
bool zfs_fork_free(const QSection *section, const char *dataset, bool is_replica, GError **error);

/** zfs_fork_blocks_rollback: whether any snapshot is newer than @snapshot of @dataset. */
bool zfs_fork_blocks_rollback(const char *dataset, const char *snapshot);

/** zfs_fork_roll_back: then does the rollback, by writing. It can be repeated. */
bool zfs_fork_roll_back(const QSection *section, const char *name, const char *snapshot,
                        GError **error);
