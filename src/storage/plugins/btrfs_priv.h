#pragma once
#include "storage/plugins/dir_priv.h"

/* What the files btrfs*.c share: subvolumes that are raw images. */

#define BTRFS_DISK_FILE "disk.raw"

typedef struct {
    FileVolume parsed;
    char *folder; /* …/images/100 */
    char *stem;   /* "vm-100-disk-0" */
    char *path;   /* the subvolume */
} Subvolume;
void btrfs_subvolume_clear(Subvolume *subvolume);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Subvolume, btrfs_subvolume_clear)

/** btrfs_locate: false without an error for volumes of other kinds */
bool btrfs_locate(const QSection *section, const char *name, Subvolume *found);
char *btrfs_snapshot_path(const Subvolume *subvolume, const char *snapshot); /* (transfer full) */

/** btrfs_run: btrfs WORD…: up to five of them */
bool btrfs_run(GError **error, const char *a, const char *b, const char *c, const char *d,
               const char *e);
bool btrfs_delete(const char *path, GError **error); /* a subvolume */

/** btrfs_read_snapshot: (transfer full): NULL if it is none, or not received in full */
StorageSnapshot *btrfs_read_snapshot(const char *path, const char *name);

/** btrfs_adopt: the volume becomes a writable copy of the snapshot at @path, at once */
bool btrfs_adopt(const Subvolume *subvolume, const char *path, GError **error);

/* btrfs_changes.c */
bool btrfs_changes(const QSection *section, const char *name, const char *base,
                   const char *snapshot, ChangeSet *changes, GError **error);

/* btrfs_stream.c */
bool btrfs_send(const QSection *section, const char *name, const char *base, const char *snapshot,
                int fd, GError **error);
bool btrfs_receive(const QSection *section, const char *name, const char *base,
                   const char *snapshot, int fd, GError **error);
extern const StorageStage btrfs_stage;
