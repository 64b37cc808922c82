#include "storage/restic/core/pack.h"

enum { TYPE_COMPRESSED = 2, PACK_BLOBS = RESTIC_INDEX_BLOBS / 2 };

struct ResticPack {
    ResticBlobType type;
    GByteArray *bytes;
    GArray *blobs; /* ResticBlob, without its bytes */
};

ResticPack *
restic_pack_new(ResticBlobType type)
{
    ResticPack *pack = g_new0(ResticPack, 1);

    pack->type = type;
    pack->bytes = g_byte_array_new();
    pack->blobs = g_array_new(FALSE, FALSE, sizeof(ResticBlob));
    return pack;
}

ResticPack *
restic_pack_new_of(ResticBlobType type, ResticPacked *packed, const ResticKey *key,
                   ResticNonce nonce)
{
    ResticPack *pack = restic_pack_new(type);
    guint length = packed->bytes->len - RESTIC_NONCE_BYTES;
    ResticBlob blob = { packed->id, NULL, length + RESTIC_SEAL_BYTES,
                        (uint32_t)packed->plain_bytes };

    g_assert(packed->plain_bytes <= UINT32_MAX);
    g_byte_array_unref(pack->bytes);
    pack->bytes = g_byte_array_set_size(g_steal_pointer(&packed->bytes), blob.sealed_bytes);
    restic_seal(key, nonce, pack->bytes->data + RESTIC_NONCE_BYTES, length, pack->bytes->data);
    g_array_append_val(pack->blobs, blob);
    return pack;
}

void
restic_pack_merge(ResticPack *pack, const ResticPack *other)
{
    g_byte_array_append(pack->bytes, other->bytes->data, other->bytes->len);
    g_array_append_vals(pack->blobs, other->blobs->data, other->blobs->len);
}

void
restic_pack_free(ResticPack *pack)
{
    if (pack != NULL) {
        g_clear_pointer(&pack->bytes, g_byte_array_unref);
        g_array_unref(pack->blobs);
        g_free(pack);
    }
}

void
restic_pack_add(ResticPack *pack, const ResticBlob *blob)
{
    ResticBlob entry = *blob;

    entry.sealed = NULL;
    g_byte_array_append(pack->bytes, blob->sealed, blob->sealed_bytes);
    g_array_append_val(pack->blobs, entry);
}

bool
restic_pack_is_full(const ResticPack *pack)
{
    return pack->bytes->len >= RESTIC_PACK_BYTES || pack->blobs->len >= PACK_BLOBS;
}

static void
append_length(GByteArray *bytes, size_t length)
{
    uint32_t little = GUINT32_TO_LE((uint32_t)length);

    g_byte_array_append(bytes, (const uint8_t *)&little, sizeof little);
}

GBytes *
restic_pack_finish(ResticPack *pack, const ResticKey *key, ResticNonce nonce)
{
    g_autoptr(GByteArray) header = g_byte_array_new();

    for (guint i = 0; i < pack->blobs->len; i++) {
        const ResticBlob *blob = &g_array_index(pack->blobs, ResticBlob, i);
        uint8_t type = (uint8_t)(pack->type | (blob->plain_bytes != 0 ? TYPE_COMPRESSED : 0));

        g_byte_array_append(header, &type, 1);
        append_length(header, blob->sealed_bytes);
        if (blob->plain_bytes != 0) {
            append_length(header, blob->plain_bytes);
        }
        g_byte_array_append(header, blob->id.bytes, RESTIC_ID_BYTES);
    }
    g_autoptr(GBytes) sealed = restic_seal_bytes(key, nonce, header->data, header->len);
    size_t length = g_bytes_get_size(sealed);
    g_byte_array_append(pack->bytes, g_bytes_get_data(sealed, NULL), (guint)length);
    append_length(pack->bytes, length);
    return g_byte_array_free_to_bytes(g_steal_pointer(&pack->bytes));
}

void
restic_index_begin_pack(ResticIndex *index, const ResticId *id)
{
    index->packs =
        index->packs != NULL ? g_string_append(index->packs, "]},") : g_string_new("{\"packs\":[");
    g_string_append_printf(index->packs, "{\"id\":\"%s\",\"blobs\":[", restic_id_text(id).text);
}

void
restic_index_add_blob(ResticIndex *index, ResticBlobType type, const ResticBlob *blob,
                      uint64_t offset)
{
    GString *text = index->packs;

    g_string_append_printf(
        text, "%s{\"id\":\"%s\",\"type\":\"%s\",\"offset\":%" G_GUINT64_FORMAT ",\"length\":%u",
        text->str[text->len - 1] != '[' ? "," : "", restic_id_text(&blob->id).text,
        type == RESTIC_TREE ? "tree" : "data", offset, blob->sealed_bytes);
    if (blob->plain_bytes != 0) {
        g_string_append_printf(text, ",\"uncompressed_length\":%u", blob->plain_bytes);
    }
    g_string_append_c(text, '}');
    index->blobs++;
}

void
restic_index_add(ResticIndex *index, const ResticPack *pack, const ResticId *id)
{
    uint64_t offset = 0;

    restic_index_begin_pack(index, id);
    for (guint i = 0; i < pack->blobs->len; i++) {
        const ResticBlob *blob = &g_array_index(pack->blobs, ResticBlob, i);

        restic_index_add_blob(index, pack->type, blob, offset);
        offset += blob->sealed_bytes;
    }
}

char *
restic_index_take(ResticIndex *index)
{
    GString *text = g_steal_pointer(&index->packs);

    index->blobs = 0;
    return text != NULL ? g_string_free(g_string_append(text, "]}]}\n"), FALSE) : NULL;
}
