#pragma once
#include "backup/restic/parent.h"

/*
 * Writes the packs, indexes and trees of one backup; the caller holds the lock, and writes the
 * snapshot. Each disk is described from its start to its end as data, zeros, or unchanged. A
 * comparison passes all allocated data, and only chunks that the parent lacks are uploaded.
 */
typedef struct ResticWriter ResticWriter;

typedef struct {
    ResticId tree;
    uint64_t size_bytes;   /* of the disks */
    uint64_t data_bytes;   /* of their chunks that are not zero */
    uint64_t stored_bytes; /* that were uploaded */
    ResticId digest;       /* of the files that were written: see restic_files_add() */
} ResticWritten;

/**
 * restic_writer_new:
 * @inventory: (nullable): what the repository has. Without it, that is all of @parent.
 * @parent: (nullable)
 *
 * All arguments must outlive the writer. It frees large chunk lists of @parent, which is then of no
 * use to another writer.
 */
ResticWriter *restic_writer_new(const ResticRepository *repository, ResticLock *lock,
                                const ResticInventory *inventory, const ResticParent *parent,
                                const char *cache, int threads);
void restic_writer_free(ResticWriter *writer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticWriter, restic_writer_free)

/* After a failure of any of the following, the writer can only be freed. */

bool restic_writer_add_file(ResticWriter *writer, const char *name, const char *text,
                            GError **error) Q_MUST_CHECK;

bool restic_writer_begin_disk(ResticWriter *writer, const char *key, uint64_t size_bytes,
                              GError **error);

/** restic_writer_buffer: for the disk's next bytes. @room: (out): up to the end of their chunk */
uint8_t *restic_writer_buffer(ResticWriter *writer, size_t *room);
bool restic_writer_add_data(ResticWriter *writer, size_t length,
                            GError **error); /* of that buffer */
bool restic_writer_add_zeros(ResticWriter *writer, uint64_t length, GError **error);

/** restic_writer_unchanged_unit: the disk's chunk size, or 0 if the parent has no such disk of the
 *  same size. The caller must then compare. */
size_t restic_writer_unchanged_unit(const ResticWriter *writer);

/** restic_writer_parent_unit: the same before the disk is begun. @parent: (nullable) */
size_t restic_writer_parent_unit(const ResticParent *parent, const char *key, uint64_t size_bytes);

/** restic_writer_add_unchanged: takes whole chunks from the parent, without reading them. None of
 *  them may be lost: see restic_parent_lacks(). */
void restic_writer_add_unchanged(ResticWriter *writer, uint64_t length);

bool restic_writer_end_disk(ResticWriter *writer, GError **error) Q_MUST_CHECK;

/** restic_writer_chunk_differs: from the parent's, in the disk that was ended last. That disk must
 *  have had an unchanged unit. */
bool restic_writer_chunk_differs(const ResticWriter *writer, size_t index);

/** restic_writer_finish: adds the manifest. True if all is durable. @startup: (nullable) */
bool restic_writer_finish(ResticWriter *writer, const char *startup, ResticWritten *written,
                          GError **error) Q_MUST_CHECK;
