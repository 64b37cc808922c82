#include "backup/core/vma_header.h"
#include <inttypes.h>
#include <stdckdint.h>
#include "backup/core/vma_priv.h"

enum {
    VERSION = 1,
    SECTOR_BYTES = 512,
    NAME_MAX_BYTES = 255,
    TABLE_ROWS = 256,

    VERSION_AT = 4,
    UUID_AT = 8,
    CREATED_AT = 24,
    MD5_AT = 32,
    BLOB_START_AT = 48,
    BLOB_SIZE_AT = 52,
    HEADER_SIZE_AT = 56,
    FILE_NAMES_AT = 2044,
    FILE_CONTENTS_AT = 3068,
    DEVICES_AT = 4096,
    DEVICE_BYTES = 32,
    DEVICE_SIZE_AT = 8,
};

void
vma_md5(const uint8_t *bytes, size_t length, size_t field_at, uint8_t *digest)
{
    static const uint8_t zeros[VMA_MD5_BYTES];
    g_autoptr(GChecksum) md5 = g_checksum_new(G_CHECKSUM_MD5);
    size_t after = field_at + VMA_MD5_BYTES;
    gsize size = VMA_MD5_BYTES;

    g_checksum_update(md5, bytes, (gssize)field_at);
    g_checksum_update(md5, zeros, VMA_MD5_BYTES);
    g_checksum_update(md5, bytes + after, (gssize)(length - after));
    g_checksum_get_digest(md5, digest, &size);
}

bool
vma_md5_matches(const uint8_t *bytes, size_t length, size_t field_at)
{
    uint8_t digest[VMA_MD5_BYTES];

    vma_md5(bytes, length, field_at, digest);
    return memcmp(digest, bytes + field_at, VMA_MD5_BYTES) == 0;
}

/* ------------------------------------------------------------------ the header as a value */

static void
file_free(gpointer data)
{
    VmaFile *file = data;

    g_free(file->name);
    g_bytes_unref(file->content);
    g_free(file);
}

static void
device_free(gpointer data)
{
    VmaDevice *device = data;

    g_free(device->name);
    g_free(device);
}

VmaHeader *
vma_header_new(const uint8_t uuid[VMA_UUID_BYTES], int64_t created_s)
{
    VmaHeader *header = g_new0(VmaHeader, 1);

    memcpy(header->uuid, uuid, VMA_UUID_BYTES);
    header->created_s = created_s;
    header->files = g_ptr_array_new_with_free_func(file_free);
    header->devices = g_ptr_array_new_with_free_func(device_free);
    return header;
}

void
vma_header_free(VmaHeader *header)
{
    if (header != NULL) {
        g_ptr_array_unref(header->files);
        g_ptr_array_unref(header->devices);
        g_free(header);
    }
}

GBytes *
vma_header_file(const VmaHeader *header, const char *name)
{
    for (guint i = 0; i < header->files->len; i++) {
        const VmaFile *file = header->files->pdata[i];

        if (strcmp(file->name, name) == 0) {
            return file->content;
        }
    }
    return NULL;
}

uint64_t
vma_header_total_bytes(const VmaHeader *header)
{
    uint64_t total = 0;

    for (guint i = 0; i < header->devices->len; i++) {
        total += ((const VmaDevice *)header->devices->pdata[i])->size_bytes;
    }
    return total;
}

uint64_t
vma_device_clusters(const VmaDevice *device)
{
    return (device->size_bytes + VMA_CLUSTER_BYTES - 1) / VMA_CLUSTER_BYTES;
}

/* Names appear in messages and logs. */
static bool
check_name(const char *name, GError **error)
{
    size_t length = 0;

    while (g_ascii_isprint(name[length])) {
        length++;
    }
    return (length > 0 && length <= NAME_MAX_BYTES && name[length] == '\0')
           || q_set_error(error, Q_ERROR_INVALID,
                          "a file or device name is not 1 to %d printable characters",
                          NAME_MAX_BYTES);
}

bool
vma_header_add_file(VmaHeader *header, const char *name, const void *content, size_t length,
                    GError **error)
{
    g_assert(header->files->len < TABLE_ROWS);
    if (!check_name(name, error)) {
        return false;
    }
    if (length > VMA_FILE_MAX_BYTES) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' has %zu bytes, but an archive can store at most %d", name, length,
                           VMA_FILE_MAX_BYTES);
    }
    if (vma_header_file(header, name) != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "file '%s' is stored twice", name);
    }
    VmaFile *file = g_new0(VmaFile, 1);
    file->name = g_strdup(name);
    file->content = g_bytes_new(content, length);
    g_ptr_array_add(header->files, file);
    return true;
}

static bool
check_device(const VmaHeader *header, unsigned id, const char *name, uint64_t size_bytes,
             GError **error)
{
    if (id < 1 || id > VMA_DEVICES_MAX) {
        return q_set_error(error, Q_ERROR_INVALID, "device '%s' has the invalid ID %u", name, id);
    }
    if (strcmp(name, "vmstate") == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "saved memory (device 'vmstate') is not supported");
    }
    if (size_bytes == 0 || size_bytes % SECTOR_BYTES != 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "device '%s' has %" PRIu64 " bytes, not a positive multiple of %d", name,
                           size_bytes, SECTOR_BYTES);
    }
    uint64_t total_bytes = 0;
    if (ckd_add(&total_bytes, vma_header_total_bytes(header), size_bytes)
        || total_bytes > VMA_TOTAL_MAX_BYTES) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "device '%s' is too large: the disks of one archive are limited to "
                           "%" PRIu64 " TiB",
                           name, VMA_TOTAL_MAX_BYTES >> 40);
    }
    for (guint i = 0; i < header->devices->len; i++) {
        const VmaDevice *other = header->devices->pdata[i];

        g_assert(other->id < id);
        if (strcmp(other->name, name) == 0) {
            return q_set_error(error, Q_ERROR_INVALID, "device '%s' is listed twice", name);
        }
    }
    return true;
}

bool
vma_header_add_device(VmaHeader *header, unsigned id, const char *name, uint64_t size_bytes,
                      GError **error)
{
    if (!check_name(name, error) || !check_device(header, id, name, size_bytes, error)) {
        return false;
    }
    VmaDevice *device = g_new0(VmaDevice, 1);
    device->id = (uint8_t)id;
    device->name = g_strdup(name);
    device->size_bytes = size_bytes;
    g_ptr_array_add(header->devices, device);
    return true;
}

/* ------------------------------------------------------------------ encoding */

/* Appends a blob, and stores its offset at @pointer_at. Its length alone is little-endian. */
static void
append_blob(GByteArray *out, size_t pointer_at, const void *content, size_t length)
{
    const uint8_t prefix[] = { (uint8_t)length, (uint8_t)(length >> 8) };

    vma_put(out->data + pointer_at, 4, out->len - VMA_HEADER_FIXED_BYTES);
    g_byte_array_append(out, prefix, sizeof prefix);
    g_byte_array_append(out, content, (guint)length);
}

static void
pad_to(GByteArray *out, size_t length)
{
    size_t before = out->len;

    g_byte_array_set_size(out, (guint)length);
    memset(out->data + before, 0, length - before);
}

GBytes *
vma_header_encode(const VmaHeader *header, GError **error)
{
    g_autoptr(GByteArray) out = g_byte_array_new();

    pad_to(out, VMA_HEADER_FIXED_BYTES + 1); /* blob offset 0 means "unused" */
    for (size_t i = 0; i < header->files->len; i++) {
        const VmaFile *file = header->files->pdata[i];

        append_blob(out, FILE_NAMES_AT + 4 * i, file->name, strlen(file->name) + 1);
        append_blob(out, FILE_CONTENTS_AT + 4 * i, g_bytes_get_data(file->content, NULL),
                    g_bytes_get_size(file->content));
    }
    for (guint i = 0; i < header->devices->len; i++) {
        const VmaDevice *device = header->devices->pdata[i];
        size_t entry_at = DEVICES_AT + (size_t)device->id * DEVICE_BYTES;

        append_blob(out, entry_at, device->name, strlen(device->name) + 1);
        vma_put(out->data + entry_at + DEVICE_SIZE_AT, 8, device->size_bytes);
    }
    vma_put(out->data + BLOB_SIZE_AT, 4, out->len - VMA_HEADER_FIXED_BYTES);
    pad_to(out, ((size_t)out->len + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES);
    if (out->len > VMA_HEADER_MAX_BYTES) {
        q_set_error(error, Q_ERROR_INVALID, "the archive's header would exceed %d bytes",
                    VMA_HEADER_MAX_BYTES);
        return NULL;
    }
    memcpy(out->data, VMA_HEADER_MAGIC, VMA_MAGIC_BYTES);
    vma_put(out->data + VERSION_AT, 4, VERSION);
    memcpy(out->data + UUID_AT, header->uuid, VMA_UUID_BYTES);
    vma_put(out->data + CREATED_AT, 8, (uint64_t)header->created_s);
    vma_put(out->data + BLOB_START_AT, 4, VMA_HEADER_FIXED_BYTES);
    vma_put(out->data + HEADER_SIZE_AT, 4, out->len);
    vma_md5(out->data, out->len, MD5_AT, out->data + MD5_AT);
    return g_byte_array_free_to_bytes(g_steal_pointer(&out));
}

/* ------------------------------------------------------------------ decoding */

size_t
vma_header_size(const uint8_t *fixed, GError **error)
{
    uint64_t version = vma_get(fixed + VERSION_AT, 4);
    uint64_t size = vma_get(fixed + HEADER_SIZE_AT, 4);

    if (memcmp(fixed, VMA_HEADER_MAGIC, VMA_MAGIC_BYTES) != 0) {
        q_set_error(error, Q_ERROR_INVALID, "not a VMA archive (wrong magic number)");
        return 0;
    }
    if (version != VERSION) {
        q_set_error(error, Q_ERROR_INVALID, "VMA version %" PRIu64 " is not supported", version);
        return 0;
    }
    if (size < VMA_HEADER_FIXED_BYTES || size > VMA_HEADER_MAX_BYTES || size % SECTOR_BYTES != 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "invalid header size %" PRIu64 ": expected a multiple of %d from %d to %d",
                    size, SECTOR_BYTES, VMA_HEADER_FIXED_BYTES, VMA_HEADER_MAX_BYTES);
        return 0;
    }
    return (size_t)size;
}

typedef struct {
    const uint8_t *area;
    size_t size;
    bool *starts; /* for each offset: whether a blob begins there */
} Blobs;

static size_t
blob_length(const Blobs *blobs, size_t offset)
{
    return blobs->area[offset] | (size_t)blobs->area[offset + 1] << 8;
}

static bool
find_blobs(Blobs *blobs, GError **error)
{
    for (size_t at = 1, end = 0; at < blobs->size; at = end) {
        if (ckd_add(&end, at, 2) || end > blobs->size || ckd_add(&end, end, blob_length(blobs, at))
            || end > blobs->size) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "the blob at offset %zu ends outside the header's blob area", at);
        }
        blobs->starts[at] = true;
    }
    return true;
}

static const uint8_t *
get_blob(const Blobs *blobs, const uint8_t *pointer, size_t *length, GError **error)
{
    uint64_t offset = vma_get(pointer, 4);

    if (offset >= blobs->size || !blobs->starts[offset]) {
        q_set_error(error, Q_ERROR_INVALID, "the header has the invalid blob offset %" PRIu64,
                    offset);
        return NULL;
    }
    *length = blob_length(blobs, offset);
    return blobs->area + offset + 2;
}

static const char *
get_name(const Blobs *blobs, const uint8_t *pointer, GError **error)
{
    size_t length = 0;
    const char *name = (const char *)get_blob(blobs, pointer, &length, error);

    if (name != NULL && strnlen(name, length) + 1 != length) {
        q_set_error(error, Q_ERROR_INVALID, "a name in the header is not terminated correctly");
        return NULL;
    }
    return name;
}

static bool
decode_file(VmaHeader *header, const uint8_t *bytes, const Blobs *blobs, size_t row, GError **error)
{
    const uint8_t *name_at = bytes + FILE_NAMES_AT + 4 * row;
    const uint8_t *content_at = bytes + FILE_CONTENTS_AT + 4 * row;
    size_t length = 0;

    if (vma_get(name_at, 4) == 0 && vma_get(content_at, 4) == 0) {
        return true;
    }
    const char *name = get_name(blobs, name_at, error);
    const uint8_t *content = name != NULL ? get_blob(blobs, content_at, &length, error) : NULL;
    return content != NULL && vma_header_add_file(header, name, content, length, error);
}

static bool
decode_device(VmaHeader *header, const uint8_t *bytes, const Blobs *blobs, size_t id,
              GError **error)
{
    const uint8_t *entry = bytes + DEVICES_AT + id * DEVICE_BYTES;
    uint64_t size_bytes = vma_get(entry + DEVICE_SIZE_AT, 8);

    if (size_bytes == 0) {
        return true;
    }
    const char *name = get_name(blobs, entry, error);
    return name != NULL && vma_header_add_device(header, (unsigned)id, name, size_bytes, error);
}

VmaHeader *
vma_header_decode(const uint8_t *bytes, size_t length, GError **error)
{
    uint64_t start = vma_get(bytes + BLOB_START_AT, 4), size = vma_get(bytes + BLOB_SIZE_AT, 4);
    size_t end = 0;

    if (!vma_md5_matches(bytes, length, MD5_AT)) {
        q_set_error(error, Q_ERROR_INVALID, "the header is damaged: MD5 checksum mismatch");
        return NULL;
    }
    if (start < VMA_HEADER_FIXED_BYTES || ckd_add(&end, start, size) || end > length) {
        q_set_error(error, Q_ERROR_INVALID, "the blob area is outside the header");
        return NULL;
    }
    g_autofree bool *starts = g_new0(bool, size + 1);
    Blobs blobs = { .area = bytes + start, .size = size, .starts = starts };
    g_autoptr(VmaHeader) header =
        vma_header_new(bytes + UUID_AT, (int64_t)vma_get(bytes + CREATED_AT, 8));
    bool ok = find_blobs(&blobs, error);

    for (size_t row = 0; ok && row < TABLE_ROWS; row++) {
        ok = decode_file(header, bytes, &blobs, row, error)
             && decode_device(header, bytes, &blobs, row, error);
    }
    return ok ? g_steal_pointer(&header) : NULL;
}
