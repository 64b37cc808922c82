#include "storage/restic/core/blob.h"
#include <string.h>
#include <zstd.h>

enum { LEVEL = 3, COMPRESSED_MARK = 2, UNPACKED_MAX_BYTES = 64 << 20, KEYS_MAX = 1000000 };

struct ResticSealer {
    ResticKey key;
    ZSTD_CCtx *compressor;
    uint8_t *buffer;
    size_t room;
};

ResticSealer *
restic_sealer_new(const ResticKey *key)
{
    ResticSealer *sealer = g_new0(ResticSealer, 1);

    sealer->key = *key;
    sealer->compressor = ZSTD_createCCtx();
    g_assert(sealer->compressor != NULL);
    return sealer;
}

void
restic_sealer_free(ResticSealer *sealer)
{
    if (sealer != NULL) {
        ZSTD_freeCCtx(sealer->compressor);
        g_free(sealer->buffer);
        g_free(sealer);
    }
}

ResticBlob
restic_sealer_seal(ResticSealer *sealer, ResticNonce nonce, const ResticId *id, const void *plain,
                   size_t length)
{
    size_t bound = ZSTD_compressBound(length);

    g_assert(length <= UINT32_MAX - RESTIC_SEAL_BYTES);
    if (sealer->room < bound + RESTIC_SEAL_BYTES) {
        sealer->room = bound + RESTIC_SEAL_BYTES;
        sealer->buffer = g_realloc(sealer->buffer, sealer->room);
    }
    uint8_t *text = sealer->buffer + RESTIC_NONCE_BYTES;
    size_t packed = ZSTD_compressCCtx(sealer->compressor, text, bound, plain, length, LEVEL);
    bool shrinks = !ZSTD_isError(packed) && packed < length;
    size_t stored = shrinks ? packed : length;

    restic_seal(&sealer->key, nonce, shrinks ? text : plain, stored, sealer->buffer);
    return (ResticBlob){ .id = *id,
                         .sealed = sealer->buffer,
                         .sealed_bytes = (uint32_t)(stored + RESTIC_SEAL_BYTES),
                         .plain_bytes = shrinks ? (uint32_t)length : 0 };
}

GBytes *
restic_compress(GBytes *plain)
{
    size_t length = g_bytes_get_size(plain), bound = ZSTD_compressBound(length);
    uint8_t *buffer = g_malloc(bound);
    size_t packed = ZSTD_compress(buffer, bound, g_bytes_get_data(plain, NULL), length, 1);

    g_assert(!ZSTD_isError(packed));
    return g_bytes_new_take(g_realloc(buffer, packed), packed);
}

/* A frame need not state its size. */
GBytes *
restic_decompress(GBytes *packed, size_t max_bytes, GError **error)
{
    enum { STEP_BYTES = 128 * 1024 };
    ZSTD_inBuffer input = { g_bytes_get_data(packed, NULL), g_bytes_get_size(packed), 0 };
    g_autoptr(GString) plain = g_string_new(NULL);
    ZSTD_DCtx *context = ZSTD_createDCtx();
    size_t rest = 1;

    for (bool proceeds = true; proceeds && rest != 0 && plain->len <= max_bytes;) {
        size_t before = plain->len, consumed = input.pos;

        g_string_set_size(plain, before + STEP_BYTES);
        ZSTD_outBuffer output = { plain->str + before, STEP_BYTES, 0 };
        rest = ZSTD_decompressStream(context, &output, &input);
        g_string_truncate(plain, before + output.pos);
        proceeds = !ZSTD_isError(rest) && (output.pos > 0 || input.pos > consumed);
    }
    ZSTD_freeDCtx(context);
    if (rest != 0 || plain->len > max_bytes) {
        q_set_error(error, Q_ERROR_INVALID, "the compressed data is damaged or too large");
        return NULL;
    }
    return g_string_free_to_bytes(g_steal_pointer(&plain));
}

GBytes *
restic_file_new(const ResticKey *key, ResticNonce nonce, const char *json)
{
    g_autoptr(GBytes) plain = g_bytes_new_static(json, strlen(json));
    g_autoptr(GByteArray) packed = g_bytes_unref_to_array(restic_compress(plain));

    g_byte_array_prepend(packed, &(uint8_t){ COMPRESSED_MARK }, 1);
    return restic_seal_bytes(key, nonce, packed->data, packed->len);
}

JsonObject *
restic_json_parse(GBytes *text, GError **error)
{
    size_t length = g_bytes_get_size(text);
    const char *bytes = length > 0 ? g_bytes_get_data(text, NULL) : "";
    g_autoptr(JsonNode) node = q_json_parse_limited(bytes, (gssize)length, KEYS_MAX, NULL);

    if (node == NULL || !JSON_NODE_HOLDS_OBJECT(node)) {
        q_set_error(error, Q_ERROR_INVALID, "the file does not hold a JSON object");
        return NULL;
    }
    return json_node_dup_object(node);
}

GBytes *
restic_file_text(const ResticKey *key, GBytes *file, GError **error)
{
    g_autoptr(GBytes) plain = restic_unseal(key, file, error);

    if (plain == NULL) {
        return NULL;
    }
    size_t length = 0;
    const uint8_t *bytes = g_bytes_get_data(plain, &length);
    if (length == 0 || bytes[0] != COMPRESSED_MARK) {
        return g_steal_pointer(&plain);
    }
    g_autoptr(GBytes) packed = g_bytes_new_from_bytes(plain, 1, length - 1);
    return restic_decompress(packed, UNPACKED_MAX_BYTES, error);
}

JsonObject *
restic_file_parse(const ResticKey *key, GBytes *file, GError **error)
{
    g_autoptr(GBytes) text = restic_file_text(key, file, error);

    return text != NULL ? restic_json_parse(text, error) : NULL;
}

/* Returns: (transfer full) (nullable) */
static GBytes *
decompress_exactly(GBytes *packed, size_t length)
{
    g_autofree uint8_t *plain = g_malloc(length);
    size_t got =
        ZSTD_decompress(plain, length, g_bytes_get_data(packed, nullptr), g_bytes_get_size(packed));

    return got == length ? g_bytes_new_take(g_steal_pointer(&plain), length) : nullptr;
}

GBytes *
restic_blob_open(const ResticKey *key, const ResticId *id, GBytes *sealed, uint32_t plain_bytes)
{
    g_autoptr(GBytes) plain = restic_unseal(key, sealed, nullptr);

    if (plain != nullptr && plain_bytes != 0) {
        g_autoptr(GBytes) packed = plain;

        plain = decompress_exactly(packed, plain_bytes);
    }
    if (plain == nullptr) {
        return nullptr;
    }
    ResticId hash = restic_id_of_bytes(plain);
    return restic_id_equal(&hash, id) ? g_steal_pointer(&plain) : nullptr;
}

bool
restic_is_zero(const uint8_t *bytes, size_t length)
{
    return length == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, length - 1) == 0);
}
