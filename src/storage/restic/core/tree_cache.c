#include "storage/restic/core/tree_cache.h"
#include <nettle/poly1305.h>
#include <stdckdint.h>
#include <string.h>
#include <zstd.h>

/* One zstd frame, with numbers in the node's byte order: the ID, the number of nodes, each node's
 * Head and chunk list, and the MAC. */

enum { BUFFER_BYTES = 128 * 1024, NAME_BYTES = 264, NODES_MAX = 10000, CHUNKS_MAX = 1 << 26 };

typedef struct {
    char name[NAME_BYTES];
    uint64_t size_bytes, chunk_count, is_directory;
    ResticId subtree;
} Head;

typedef struct {
    struct poly1305_aes_ctx mac;
    ZSTD_CCtx *compressor;
    ZSTD_DCtx *decompressor;
    ZSTD_inBuffer input;
    uint8_t *buffer;
    ResticWriteFunc write;
    ResticReadFunc read;
    gpointer data;
} Stream;

static void
stream_clear(Stream *stream)
{
    ZSTD_freeCCtx(stream->compressor);
    ZSTD_freeDCtx(stream->decompressor);
    g_free(stream->buffer);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Stream, stream_clear)

/* The nonce repeats only with the content. */
static void
stream_begin(Stream *stream, const ResticKey *key, const ResticId *id)
{
    stream->buffer = g_malloc(BUFFER_BYTES);
    poly1305_aes_set_key(&stream->mac, key->mac);
    poly1305_aes_set_nonce(&stream->mac, id->bytes);
}

static bool
put(Stream *stream, const void *bytes, size_t length, ZSTD_EndDirective directive)
{
    ZSTD_inBuffer input = { bytes, length, 0 };
    size_t rest = 1;

    if (length > 0) {
        poly1305_aes_update(&stream->mac, length, bytes);
    }
    while (directive == ZSTD_e_end ? rest != 0 : input.pos < length) {
        ZSTD_outBuffer output = { stream->buffer, BUFFER_BYTES, 0 };

        rest = ZSTD_compressStream2(stream->compressor, &output, &input, directive);
        if (ZSTD_isError(rest) || !stream->write(stream->buffer, output.pos, stream->data)) {
            return false;
        }
    }
    return true;
}

bool
restic_tree_cache_write(const ResticKey *key, const ResticId *id, const GPtrArray *tree,
                        ResticWriteFunc write, gpointer data)
{
    g_auto(Stream) stream = { .compressor = ZSTD_createCCtx(), .write = write, .data = data };
    uint64_t count = tree->len;
    uint8_t mac[POLY1305_AES_DIGEST_SIZE];

    stream_begin(&stream, key, id);
    /* Only repeated IDs can be compressed. */
    ZSTD_CCtx_setParameter(stream.compressor, ZSTD_c_compressionLevel, -1);
    bool ok = put(&stream, id, sizeof *id, ZSTD_e_continue)
              && put(&stream, &count, sizeof count, ZSTD_e_continue);
    for (guint i = 0; ok && i < tree->len; i++) {
        const ResticNode *node = tree->pdata[i];
        Head head = { "", node->size_bytes, node->chunk_count, node->is_directory, node->subtree };

        ok = g_strlcpy(head.name, node->name, sizeof head.name) < sizeof head.name
             && put(&stream, &head, sizeof head, ZSTD_e_continue)
             && put(&stream, node->chunks, node->chunk_count * sizeof(ResticId), ZSTD_e_continue);
    }
    poly1305_aes_digest(&stream.mac, sizeof mac, mac);
    return ok && put(&stream, mac, sizeof mac, ZSTD_e_end);
}

static bool
take(Stream *stream, void *bytes, size_t length)
{
    ZSTD_outBuffer output = { bytes, length, 0 };

    while (output.pos < length) {
        size_t before = output.pos;

        if (stream->input.pos == stream->input.size) {
            size_t size = stream->read(stream->buffer, BUFFER_BYTES, stream->data);

            stream->input = (ZSTD_inBuffer){ stream->buffer, size, 0 };
        }
        if (ZSTD_isError(ZSTD_decompressStream(stream->decompressor, &output, &stream->input))
            || (stream->input.size == 0 && output.pos == before)) {
            return false;
        }
    }
    if (length > 0) {
        poly1305_aes_update(&stream->mac, length, bytes);
    }
    return true;
}

static bool
take_node(Stream *stream, GPtrArray *tree)
{
    Head head;
    size_t chunk_bytes = 0;

    if (!take(stream, &head, sizeof head) || head.name[NAME_BYTES - 1] != '\0'
        || head.chunk_count > CHUNKS_MAX
        || ckd_mul(&chunk_bytes, head.chunk_count, sizeof(ResticId))) {
        return false;
    }
    ResticNode *node = restic_tree_add_file(tree, head.name, head.size_bytes, head.chunk_count);
    node->is_directory = head.is_directory != 0;
    node->subtree = head.subtree;
    return take(stream, node->chunks, chunk_bytes);
}

GPtrArray *
restic_tree_cache_read(const ResticKey *key, const ResticId *id, ResticReadFunc read, gpointer data)
{
    g_auto(Stream) stream = { .decompressor = ZSTD_createDCtx(), .read = read, .data = data };
    g_autoptr(GPtrArray) tree = restic_tree_new();
    uint8_t expected[POLY1305_AES_DIGEST_SIZE], found[POLY1305_AES_DIGEST_SIZE];
    ResticId stored;
    uint64_t count = 0;

    stream_begin(&stream, key, id);
    bool ok = take(&stream, &stored, sizeof stored) && restic_id_equal(&stored, id)
              && take(&stream, &count, sizeof count) && count <= NODES_MAX;
    while (ok && tree->len < count) {
        ok = take_node(&stream, tree);
    }
    poly1305_aes_digest(&stream.mac, sizeof expected, expected);
    return ok && take(&stream, found, sizeof found) && memcmp(found, expected, sizeof found) == 0
               ? g_steal_pointer(&tree)
               : NULL;
}
