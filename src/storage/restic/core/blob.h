#pragma once
#include "base/json.h"
#include "storage/restic/core/crypto.h"

/* Compresses and seals the blobs of packs, and the files that hold JSON: indexes, snapshots and
 * locks. */

/* Holds the compressor's state and the last result. For one thread at a time. */
typedef struct ResticSealer ResticSealer;

typedef struct {
    ResticId id;
    const uint8_t *sealed; /* borrowed from the sealer, until its next use */
    uint32_t sealed_bytes;
    uint32_t plain_bytes; /* 0: stored without compression */
} ResticBlob;

/* A compressed blob that is too large to be copied. */
typedef struct {
    ResticId id;
    GByteArray *bytes; /* RESTIC_NONCE_BYTES of room, then a zstd frame */
    size_t plain_bytes;
} ResticPacked;

ResticSealer *restic_sealer_new(const ResticKey *key);
void restic_sealer_free(ResticSealer *sealer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticSealer, restic_sealer_free)

/** restic_sealer_seal: @id: of @plain, which is shorter than 4 GiB */
ResticBlob restic_sealer_seal(ResticSealer *sealer, ResticNonce nonce, const ResticId *id,
                              const void *plain, size_t length);

/** restic_blob_open: (transfer full): NULL unless its MAC and its SHA-256 are right.
 *  @plain_bytes: as in ResticBlob */
GBytes *restic_blob_open(const ResticKey *key, const ResticId *id, GBytes *sealed,
                         uint32_t plain_bytes);

GBytes *restic_file_new(const ResticKey *key, ResticNonce nonce, const char *json);

/* These return (transfer full), or NULL with Q_ERROR_INVALID. */
GBytes *restic_file_text(const ResticKey *key, GBytes *file, GError **error);
JsonObject *restic_file_parse(const ResticKey *key, GBytes *file, GError **error);
JsonObject *restic_json_parse(GBytes *text, GError **error);

GBytes *restic_compress(GBytes *plain); /* (transfer full) */
GBytes *restic_decompress(GBytes *packed, size_t max_bytes, GError **error);

bool restic_is_zero(const uint8_t *bytes, size_t length);
