#pragma once
#include "storage/restic/core/blob.h"

/* A pack is a file of sealed blobs of one type, followed by a sealed header that lists them. An
 * index lists the blobs of several packs. */

enum {
    RESTIC_PACK_BYTES = 32 << 20,
    RESTIC_INDEX_BLOBS = 20000, /* keeps an index below restic's limit of 8 MiB */
};

typedef enum { RESTIC_DATA, RESTIC_TREE, RESTIC_BLOB_TYPES } ResticBlobType;

typedef struct ResticPack ResticPack;

ResticPack *restic_pack_new(ResticBlobType type);
/** restic_pack_new_of: with the one blob @packed, whose bytes it takes and seals in place */
ResticPack *restic_pack_new_of(ResticBlobType type, ResticPacked *packed, const ResticKey *key,
                               ResticNonce nonce);
void restic_pack_free(ResticPack *pack); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticPack, restic_pack_free)

void restic_pack_add(ResticPack *pack, const ResticBlob *blob);
void restic_pack_merge(ResticPack *pack, const ResticPack *other); /* adds its blobs */
bool restic_pack_is_full(const ResticPack *pack);

/** restic_pack_finish: call it once. Returns: (transfer full): the file */
GBytes *restic_pack_finish(ResticPack *pack, const ResticKey *key, ResticNonce nonce);

/* Zero it at first. */
typedef struct {
    GString *packs;
    size_t blobs;
} ResticIndex;

/** restic_index_add: @id: of the pack's file, which must be durable */
void restic_index_add(ResticIndex *index, const ResticPack *pack, const ResticId *id);

/* The same in steps. A pack has at least one blob. */
void restic_index_begin_pack(ResticIndex *index, const ResticId *id);
void restic_index_add_blob(ResticIndex *index, ResticBlobType type, const ResticBlob *blob,
                           uint64_t offset);

/** restic_index_take: empties @index. Returns: (transfer full) (nullable): its JSON, if any */
char *restic_index_take(ResticIndex *index);
