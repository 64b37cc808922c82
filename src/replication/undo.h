#pragma once
#include "replication/core/replica.h"
#include "replication/image.h"
#include "storage/storage.h"

/*
 * Y6: a resynchronization writes the replica in place, and keeps its previous state on the same
 * storage: as a snapshot, or else in a qcow2 file beside the image (".NAME.undo"), which gets each
 * block before it is overwritten. On thick LVM that file is a logical volume, which grows as
 * needed. The replica's record lists these volumes in `undo`.
 */

typedef struct UndoFile UndoFile;

bool undo_uses_snapshot(StorageSet *set, const char *volid);
char *undo_path(StorageSet *set, const char *volid, GError **error); /* (transfer full) */

/** undo_file_reserve: before an empty qcow2 image for a disk of @size bytes is created at
 * undo_path(). On a device, its clusters must be single blocks. */
bool undo_file_reserve(StorageSet *set, const char *volid, uint64_t size, GError **error);
/** undo_file_open: that image, at @path. Only a device needs @volid and @set (borrowed). */
UndoFile *undo_file_open(StorageSet *set, const char *volid, const char *path, uint64_t size,
                         GError **error);
void undo_file_close(UndoFile *file); /* NULL is fine */

/** undo_file_save: before a range of @image is overwritten. @zeroes: with zeroes.
 *  The write must wait for undo_file_flush(). */
bool undo_file_save(UndoFile *file, ReplicationImage *image, uint64_t offset, uint64_t length,
                    bool zeroes, GError **error);
bool undo_file_flush(UndoFile *file, GError **error);

/** undo_apply: @volid reads as before the resynchronization. Interrupted, it is called again.
 *  @restored: (out): false if the image or its previous state has been deleted */
bool undo_apply(const Replica *replica, StorageSet *set, const char *volid, bool *restored,
                GError **error);

/** undo_discard: once no record needs it. A failure only costs space until the next time. */
void undo_discard(StorageSet *set, const char *job, const char *volid);
