#pragma once
#include "storage/restic/core/pack.h"

/*
 * The index files of a repository, merged: where each blob is, and how large each pack must be.
 * A blob takes about 64 bytes. Several threads may read a finished index.
 * Source: restic's documentation, "References", "Indexing" and "Pack Format".
 */
typedef struct ResticBlobIndex ResticBlobIndex;

typedef struct {
    ResticId id;
    uint32_t pack; /* for restic_blob_index_pack() */
    uint32_t offset, sealed_bytes;
    uint32_t plain_bytes; /* 0: stored without compression */
    uint32_t is_tree : 1;
    uint32_t next : 31; /* private */
} ResticLocation;

typedef struct {
    ResticId id;
    uint64_t size_bytes; /* of the file, with its header */
    uint32_t number;
} ResticPackInfo;

ResticBlobIndex *restic_blob_index_new(void);
void restic_blob_index_free(ResticBlobIndex *index); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticBlobIndex, restic_blob_index_free)

/** restic_blob_index_add: @json: the untrusted text of one index file. Invalidates all locations.
 *  Errors: Q_ERROR_INVALID, and nothing is added */
[[nodiscard]] bool restic_blob_index_add(ResticBlobIndex *index, GBytes *json, GError **error);

/** restic_blob_index_add_header: likewise, from the unsealed @header of the pack @id. */
[[nodiscard]] bool restic_blob_index_add_header(ResticBlobIndex *index, const ResticId *id,
                                                GBytes *header, GError **error);

/** restic_blob_index_find: (nullable): one copy of the blob */
const ResticLocation *restic_blob_index_find(const ResticBlobIndex *index, ResticBlobType type,
                                             const ResticId *id);

/** restic_blob_index_next: (nullable): the next copy. A blob that was uploaded again has several.
 */
const ResticLocation *restic_blob_index_next(const ResticBlobIndex *index,
                                             const ResticLocation *location);

/** restic_blob_index_locations: all copies of all blobs, in the order of the files. @count: (out)
 */
const ResticLocation *restic_blob_index_locations(const ResticBlobIndex *index, size_t *count);

uint32_t restic_blob_index_pack_count(const ResticBlobIndex *index);
const ResticPackInfo *restic_blob_index_pack(const ResticBlobIndex *index, uint32_t number);
bool restic_blob_index_has_pack(const ResticBlobIndex *index, const ResticId *id);

size_t restic_location_length(const ResticLocation *location); /* of the blob's content */
