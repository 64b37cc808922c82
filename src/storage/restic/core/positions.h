#pragma once
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/crypto.h"

/*
 * `restic repair snapshots` removes lost chunks from a disk's chunk list, and does not record where
 * they were. So a backup has a file DRIVE.positions with six bits of the ID of each chunk that
 * holds data, as one character. The chunks that remain are matched against it.
 */

#define RESTIC_POSITIONS_SUFFIX ".positions"

/** restic_positions_text: (transfer full). @chunks: the complete list of @disk */
char *restic_positions_text(const ResticDisk *disk, const ResticId *chunks);

/** restic_zero_chunk_id: of the chunk @index of @disk, if it were zero */
ResticId restic_zero_chunk_id(const ResticDisk *disk, size_t index);

/**
 * restic_positions_place:
 * @positions: (nullable): the untrusted file. Without it, only the data map is matched.
 * @remaining: the chunk list with some entries removed
 *
 * Returns: (transfer full): a complete list. An entry is all zeros unless every possible match puts
 * the same chunk there.
 */
ResticId *restic_positions_place(const ResticDisk *disk, GBytes *positions,
                                 const ResticId *remaining, size_t count);
