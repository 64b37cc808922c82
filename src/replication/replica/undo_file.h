#pragma once
#include "block/image.h"
#include "storage/storage.h"

/* A log of the blocks of an image, each as it was before it was first overwritten (undo.h). */
typedef struct UndoFile UndoFile;

/** undo_file_new: an empty, durable log at @path, for a disk of @size bytes.
 *  @volid: (nullable): if it is on thick LVM in @set (borrowed), the log is a logical volume */
UndoFile *undo_file_new(StorageSet *set, const char *volid, const char *path, uint64_t size,
                        GError **error);
void undo_file_close(UndoFile *file); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(UndoFile, undo_file_close)

/** undo_file_save: before a range of @image is overwritten. @zeroes: with zeroes.
 *  The write must wait for undo_file_flush(). */
bool undo_file_save(UndoFile *file, ReplicationImage *image, uint64_t offset, uint64_t length,
                    bool zeroes, GError **error) Q_MUST_CHECK;
bool undo_file_flush(UndoFile *file, GError **error) Q_MUST_CHECK;

/** undo_file_apply: writes the blocks back, durably. It continues after an interruption. The log
 *  shrinks meanwhile, because the image needs the space again that zeroes have freed. */
bool undo_file_apply(const char *path, ReplicationImage *image, GError **error);
