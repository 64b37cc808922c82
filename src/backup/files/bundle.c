#include "backup/files/bundle.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

constexpr size_t BUFFER_BYTES = 256 * 1024;
constexpr size_t TAR_BLOCK_BYTES = 512;
constexpr size_t TAR_NAME_BYTES = 100;
constexpr uint64_t ZIP64_FROM_BYTES = 0xf0000000; /* deflate can make a file larger */
constexpr int ZIP_VERSION = 45;

struct Bundle {
    BundleFormat format;
    BundleOutput output;
    gpointer data;
    uint8_t *buffer;
    uint64_t offset;     /* in the output */
    uint64_t size_bytes; /* of the current entry */
    uint64_t left_bytes;

    ZSTD_CCtx *zstd;

    z_stream deflate;
    GByteArray *directory; /* zip's central directory */
    uint64_t count;
    struct {
        char *name; /* nullptr: no entry is open */
        uint32_t mode, crc;
        int64_t mtime_s;
        uint64_t header_offset, data_offset;
    } open;
};

Bundle *
bundle_new(BundleFormat format, BundleOutput output, gpointer data)
{
    Bundle *bundle = g_new0(Bundle, 1);

    *bundle = (Bundle){ format,
                        output,
                        data,
                        g_malloc(BUFFER_BYTES),
                        .zstd = ZSTD_createCCtx(),
                        .directory = g_byte_array_new() };
    if (bundle->zstd == nullptr
        || deflateInit2(&bundle->deflate, 1, Z_DEFLATED, -MAX_WBITS, 8, Z_DEFAULT_STRATEGY)
               != Z_OK) {
        g_error("out of memory");
    }
    ZSTD_CCtx_setParameter(bundle->zstd, ZSTD_c_checksumFlag, 1);
    return bundle;
}

void
bundle_free(Bundle *bundle)
{
    ZSTD_freeCCtx(bundle->zstd);
    deflateEnd(&bundle->deflate);
    g_byte_array_unref(bundle->directory);
    g_free(bundle->open.name);
    g_free(bundle->buffer);
    g_free(bundle);
}

static bool
emit(Bundle *bundle, const uint8_t *bytes, size_t length, GError **error)
{
    for (size_t at = 0; at < length; at += BUFFER_BYTES) {
        if (!bundle->output(bundle->data, bytes + at, MIN(length - at, BUFFER_BYTES), error)) {
            return false;
        }
    }
    bundle->offset += length;
    return true;
}

/* ------------------------------------------------------------------ tar.zst */

static bool
tar_put(Bundle *bundle, const void *bytes, size_t length, ZSTD_EndDirective end, GError **error)
{
    ZSTD_inBuffer in = { bytes, length, 0 };
    size_t pending;

    do {
        ZSTD_outBuffer out = { bundle->buffer, BUFFER_BYTES, 0 };

        pending = ZSTD_compressStream2(bundle->zstd, &out, &in, end);
        if (ZSTD_isError(pending)) {
            return q_set_error(error, Q_ERROR_IO, "zstd: %s", ZSTD_getErrorName(pending));
        }
        if (!emit(bundle, bundle->buffer, out.pos, error)) {
            return false;
        }
    } while (in.pos < in.size || (end == ZSTD_e_end && pending != 0));
    return true;
}

static bool
tar_pad(Bundle *bundle, uint64_t after_bytes, GError **error)
{
    static const uint8_t zeros[TAR_BLOCK_BYTES];

    return tar_put(bundle, zeros, -after_bytes % TAR_BLOCK_BYTES, ZSTD_e_continue, error);
}

/* A record begins with its own length in decimal. */
static void
add_record(GString *records, const char *key, const void *value, size_t length)
{
    size_t rest = strlen(key) + length + strlen(" =\n"), total = rest;

    while (total != rest + (size_t)snprintf(nullptr, 0, "%zu", total)) {
        total++;
    }
    g_string_append_printf(records, "%zu %s=", total, key);
    g_string_append_len(records, value, (gssize)length);
    g_string_append_c(records, '\n');
}

static void
set_number(char *field, int width, int64_t value, GString *records, const char *key)
{
    bool fits = value >= 0 && value >> (3 * (width - 1)) == 0;

    g_snprintf(field, (gulong)width, "%0*" PRIo64, width - 1, fits ? value : 0);
    if (!fits && key != nullptr) {
        g_autofree char *text = g_strdup_printf("%" PRId64, value);

        add_record(records, key, text, strlen(text));
    }
}

static void
set_name(char *field, const char *name, GString *records, const char *key)
{
    memccpy(field, name, '\0', TAR_NAME_BYTES);
    if (strlen(name) > TAR_NAME_BYTES) {
        add_record(records, key, name, strlen(name));
    }
}

/* @records: gets what the header has no room for */
static void
fill_header(char *header, const BundleEntry *entry, char type, uint64_t size_bytes,
            GString *records)
{
    unsigned sum = 0;

    set_name(header, entry->path, records, "path");
    set_number(header + 100, 8, entry->mode & 07777, records, nullptr);
    set_number(header + 108, 8, entry->uid, records, "uid");
    set_number(header + 116, 8, entry->gid, records, "gid");
    set_number(header + 124, 12, (int64_t)size_bytes, records, "size");
    set_number(header + 136, 12, entry->mtime_s, records, "mtime");
    memset(header + 148, ' ', 8);
    header[156] = type;
    set_name(header + 157, entry->target != nullptr ? entry->target : "", records, "linkpath");
    g_strlcpy(header + 257, "ustar", sizeof "ustar");
    g_strlcpy(header + 263, "00", sizeof "00");
    set_number(header + 329, 8, major(entry->device), records, nullptr);
    set_number(header + 337, 8, minor(entry->device), records, nullptr);
    for (size_t i = 0; i < TAR_BLOCK_BYTES; i++) {
        sum += (uint8_t)header[i];
    }
    set_number(header + 148, 7, sum, records, nullptr);
}

static void
add_xattr(gpointer name, gpointer value, gpointer records)
{
    g_autoptr(GString) key = g_string_new(name);

    g_string_replace(key, "%", "%25", 0); /* as GNU tar decodes it */
    g_string_replace(key, "=", "%3D", 0);
    g_string_prepend(key, "SCHILY.xattr.");
    add_record(records, key->str, g_bytes_get_data(value, nullptr), g_bytes_get_size(value));
}

static bool
tar_add(Bundle *bundle, const BundleEntry *entry, GError **error)
{
    char type = S_ISLNK(entry->mode)       ? '2'
                : entry->target != nullptr ? '1'
                : S_ISCHR(entry->mode)     ? '3'
                : S_ISBLK(entry->mode)     ? '4'
                : S_ISDIR(entry->mode)     ? '5'
                : S_ISFIFO(entry->mode)    ? '6'
                                           : '0';
    g_autoptr(GString) records = g_string_new(nullptr);
    char header[TAR_BLOCK_BYTES] = {}, extension[TAR_BLOCK_BYTES] = {};

    fill_header(header, entry, type, bundle->size_bytes, records);
    if (entry->xattrs != nullptr) {
        g_hash_table_foreach(entry->xattrs, add_xattr, records);
    }
    fill_header(extension, &(BundleEntry){ .path = "PaxHeader" }, 'x', records->len, records);
    return (records->len == 0
            || (tar_put(bundle, extension, sizeof extension, ZSTD_e_continue, error)
                && tar_put(bundle, records->str, records->len, ZSTD_e_continue, error)
                && tar_pad(bundle, records->len, error)))
           && tar_put(bundle, header, sizeof header, ZSTD_e_continue, error);
}

/* ------------------------------------------------------------------ zip */

static void
put_number(GByteArray *out, int bytes, uint64_t value)
{
    uint64_t little = GUINT64_TO_LE(value);

    g_byte_array_append(out, (const uint8_t *)&little, (guint)bytes);
}

static uint32_t
dos_time(int64_t time_s)
{
    struct tm t;

    gmtime_r(&(time_t){ CLAMP(time_s, 315532800, 4354819198) }, &t); /* 1980 to 2107 */
    return (uint32_t)(t.tm_year - 80) << 25
           | (uint32_t)((t.tm_mon + 1) << 21 | t.tm_mday << 16 | t.tm_hour << 11 | t.tm_min << 5
                        | t.tm_sec / 2);
}

/* The local header if @packed_bytes is nullptr, otherwise the entry of the central directory. */
static void
put_zip_header(GByteArray *out, const Bundle *bundle, const uint64_t *packed_bytes)
{
    bool is_central = packed_bytes != nullptr, is_file = S_ISREG(bundle->open.mode);
    bool is_64 = bundle->size_bytes >= ZIP64_FROM_BYTES
                 || (is_central && bundle->open.header_offset >= UINT32_MAX);
    bool is_known = is_central || !is_file; /* otherwise a data descriptor follows */
    uint64_t size = is_known ? bundle->size_bytes : 0, packed = is_central ? *packed_bytes : size;
    const char *name = bundle->open.name;
    g_autoptr(GByteArray) extra = g_byte_array_new();

    if (is_64) {
        put_number(extra, 2, 0x0001);
        put_number(extra, 2, is_central ? 24 : 16);
        put_number(extra, 8, size);
        put_number(extra, 8, packed);
        put_number(extra, is_central ? 8 : 0, bundle->open.header_offset);
    }
    put_number(extra, 5, 0x01'0005'5455); /* the modification time in UTC */
    put_number(extra, 4, (uint64_t)CLAMP(bundle->open.mtime_s, 0, UINT32_MAX));

    put_number(out, 4, is_central ? 0x02014b50 : 0x04034b50);
    put_number(out, is_central ? 2 : 0, 3 << 8 | ZIP_VERSION); /* made on Unix */
    put_number(out, 2, is_64 ? ZIP_VERSION : 20);
    put_number(out, 2, (is_file ? 1 << 3 : 0) | (g_utf8_validate(name, -1, nullptr) ? 1 << 11 : 0));
    put_number(out, 2, is_file ? Z_DEFLATED : 0);
    put_number(out, 4, dos_time(bundle->open.mtime_s));
    put_number(out, 4, bundle->open.crc);
    put_number(out, 4, is_64 ? UINT32_MAX : packed);
    put_number(out, 4, is_64 ? UINT32_MAX : size);
    put_number(out, 2, strlen(name));
    put_number(out, 2, extra->len);
    if (is_central) {
        put_number(out, 6, 0);
        put_number(out, 4, bundle->open.mode << 16 | (S_ISDIR(bundle->open.mode) ? 0x10 : 0));
        put_number(out, 4, is_64 ? UINT32_MAX : bundle->open.header_offset);
    }
    g_byte_array_append(out, (const uint8_t *)name, (guint)strlen(name));
    g_byte_array_append(out, extra->data, extra->len);
}

static bool
zip_deflate(Bundle *bundle, const void *bytes, size_t length, int flush, GError **error)
{
    z_stream *stream = &bundle->deflate;

    stream->next_in = bytes;
    stream->avail_in = (uInt)length;
    do {
        stream->next_out = bundle->buffer;
        stream->avail_out = BUFFER_BYTES;
        deflate(stream, flush);
        if (!emit(bundle, bundle->buffer, BUFFER_BYTES - stream->avail_out, error)) {
            return false;
        }
    } while (stream->avail_out == 0);
    return true;
}

static bool
zip_add(Bundle *bundle, const BundleEntry *entry, GError **error)
{
    const char *content = S_ISLNK(entry->mode) ? entry->target : "";
    g_autoptr(GByteArray) out = g_byte_array_new();

    if (!S_ISREG(entry->mode)) {
        bundle->size_bytes = strlen(content);
    }
    bundle->open.name = g_strconcat(entry->path, S_ISDIR(entry->mode) ? "/" : "", nullptr);
    g_strdelimit(bundle->open.name, "\\", '_'); /* unpackers on Windows take it for a separator */
    bundle->open.mode = entry->mode;
    bundle->open.mtime_s = entry->mtime_s;
    bundle->open.crc = (uint32_t)crc32_z(0, (const uint8_t *)content, strlen(content));
    bundle->open.header_offset = bundle->offset;
    put_zip_header(out, bundle, nullptr);
    bundle->open.data_offset = bundle->offset + out->len;
    g_byte_array_append(out, (const uint8_t *)content, (guint)strlen(content));
    deflateReset(&bundle->deflate);
    return emit(bundle, out->data, out->len, error);
}

static bool
zip_close_entry(Bundle *bundle, GError **error)
{
    bool is_file = S_ISREG(bundle->open.mode);
    g_autoptr(GByteArray) out = g_byte_array_new();

    if (bundle->open.name == nullptr) {
        return true;
    }
    if (is_file && !zip_deflate(bundle, nullptr, 0, Z_FINISH, error)) {
        return false;
    }
    uint64_t packed_bytes = bundle->offset - bundle->open.data_offset;
    int width = bundle->size_bytes >= ZIP64_FROM_BYTES ? 8 : 4;
    put_zip_header(bundle->directory, bundle, &packed_bytes);
    bundle->count++;
    g_clear_pointer(&bundle->open.name, g_free);
    put_number(out, 4, 0x08074b50);
    put_number(out, 4, bundle->open.crc);
    put_number(out, width, packed_bytes);
    put_number(out, width, bundle->size_bytes);
    return !is_file || emit(bundle, out->data, out->len, error);
}

static bool
zip_finish(Bundle *bundle, GError **error)
{
    GByteArray *out = bundle->directory;
    uint64_t length = out->len, end = bundle->offset + length;

    if (bundle->count >= UINT16_MAX || end >= UINT32_MAX) {
        put_number(out, 4, 0x06064b50);
        put_number(out, 8, 44);
        put_number(out, 4, ZIP_VERSION << 16 | ZIP_VERSION);
        put_number(out, 8, 0);
        put_number(out, 8, bundle->count);
        put_number(out, 8, bundle->count);
        put_number(out, 8, length);
        put_number(out, 8, bundle->offset);
        put_number(out, 8, 0x07064b50);
        put_number(out, 8, end);
        put_number(out, 4, 1);
    }
    put_number(out, 8, 0x06054b50);
    put_number(out, 2, MIN(bundle->count, UINT16_MAX));
    put_number(out, 2, MIN(bundle->count, UINT16_MAX));
    put_number(out, 4, length);
    put_number(out, 6, MIN(bundle->offset, UINT32_MAX));
    return emit(bundle, out->data, out->len, error);
}

/* ------------------------------------------------------------------ both */

static bool
close_entry(Bundle *bundle, GError **error)
{
    g_assert(bundle->left_bytes == 0);
    return bundle->format == BUNDLE_ZIP ? zip_close_entry(bundle, error)
                                        : tar_pad(bundle, bundle->size_bytes, error);
}

bool
bundle_add(Bundle *bundle, const BundleEntry *entry, GError **error)
{
    bool is_zip = bundle->format == BUNDLE_ZIP;
    bool is_special = S_ISCHR(entry->mode) || S_ISBLK(entry->mode) || S_ISFIFO(entry->mode);

    if (!S_ISREG(entry->mode) && !S_ISDIR(entry->mode) && !S_ISLNK(entry->mode)
        && (is_zip || !is_special)) {
        return true;
    }
    if (!close_entry(bundle, error)) {
        return false;
    }
    bundle->size_bytes = S_ISREG(entry->mode) && entry->target == nullptr ? entry->size_bytes : 0;
    bundle->left_bytes = bundle->size_bytes;
    return is_zip ? zip_add(bundle, entry, error) : tar_add(bundle, entry, error);
}

bool
bundle_write(Bundle *bundle, const void *bytes, size_t length, GError **error)
{
    g_assert(length <= bundle->left_bytes && length <= UINT32_MAX);
    bundle->left_bytes -= length;
    if (bundle->format == BUNDLE_TAR_ZST) {
        return tar_put(bundle, bytes, length, ZSTD_e_continue, error);
    }
    bundle->open.crc = (uint32_t)crc32_z(bundle->open.crc, bytes, length);
    return zip_deflate(bundle, bytes, length, Z_NO_FLUSH, error);
}

bool
bundle_finish(Bundle *bundle, GError **error)
{
    static const uint8_t end[2 * TAR_BLOCK_BYTES];

    return close_entry(bundle, error)
           && (bundle->format == BUNDLE_ZIP ? zip_finish(bundle, error)
                                            : tar_put(bundle, end, sizeof end, ZSTD_e_end, error));
}
