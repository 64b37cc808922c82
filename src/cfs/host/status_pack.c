#include "cfs/host/status_pack.h"
#include <gio/gio.h>
#include <string.h>

enum { FASTEST = 1, PIECE_BYTES = 64 * 1024 };

static GByteArray *
convert(GConverter *converter, const void *bytes, size_t length, size_t max_bytes)
{
    g_autoptr(GByteArray) out = g_byte_array_new();
    g_autofree guint8 *piece = g_malloc(PIECE_BYTES);

    for (gsize done = 0, taken, made; out->len <= max_bytes; done += taken) {
        GConverterResult result =
            g_converter_convert(converter, (const char *)bytes + done, length - done, piece,
                                PIECE_BYTES, G_CONVERTER_INPUT_AT_END, &taken, &made, NULL);

        if (result == G_CONVERTER_ERROR) {
            break;
        }
        g_byte_array_append(out, piece, made);
        if (result == G_CONVERTER_FINISHED && out->len <= max_bytes) {
            return g_steal_pointer(&out);
        }
    }
    return NULL;
}

JsonObject *
status_pack(JsonObject *message)
{
    g_autoptr(GZlibCompressor) zlib = g_zlib_compressor_new(G_ZLIB_COMPRESSOR_FORMAT_ZLIB, FASTEST);
    g_autofree char *text = q_json_object_text(message, Q_JSON_COMPACT);
    g_autoptr(GByteArray) bytes = convert(G_CONVERTER(zlib), text, strlen(text), SIZE_MAX);
    g_autofree char *packed = g_base64_encode(bytes->data, bytes->len);

    return q_json_with_string("packed", packed);
}

JsonObject *
status_unpack(const char *packed, size_t max_bytes)
{
    g_autoptr(GZlibDecompressor) zlib = g_zlib_decompressor_new(G_ZLIB_COMPRESSOR_FORMAT_ZLIB);
    gsize length = 0;
    g_autofree guchar *bytes = g_base64_decode(packed, &length);
    g_autoptr(GByteArray) text = convert(G_CONVERTER(zlib), bytes, length, max_bytes);

    return text != NULL && text->len > 0
               ? q_json_parse_object((const char *)text->data, text->len, NULL)
               : NULL;
}
