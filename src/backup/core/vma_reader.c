#include "backup/core/vma_reader.h"
#include <inttypes.h>
#include <stdckdint.h>
#include "backup/core/vma_priv.h"

enum {
    PAGE_CLUSTERS = 32768, /* 4 KiB of bitmap */
    /* Empty extents make no progress, and a compressed stream can hold any number of them. */
    EMPTY_EXTENTS_MAX = 1024,
};

/* A part of a device's bitmap. */
typedef struct {
    uint8_t *bits; /* NULL while none or all of them are set */
    uint32_t count;
} Page;

typedef struct {
    const VmaDevice *device; /* NULL: the ID is not in use */
    Page *pages;
    uint64_t seen;
} Coverage;

/* Adjacent blocks that are all stored or all zeros. */
typedef struct {
    const VmaDevice *device;
    uint64_t offset;
    size_t length;
    bool stored;
} Run;

struct VmaReader {
    VmaInput input;
    gpointer input_data;
    const uint8_t *rest; /* of the input's last part */
    size_t rest_length;
    uint64_t position;

    VmaHeader *header;
    Coverage coverage[G_MAXUINT8 + 1]; /* by device ID */
    unsigned empty_extents;

    VmaContent content;
    gpointer content_data;
    Run run;
};

/* ------------------------------------------------------------------ input */

/* Afterwards rest_length is 0 only at the end of the input. */
static bool
fill(VmaReader *reader, GError **error)
{
    return reader->rest_length > 0
           || reader->input(reader->input_data, &reader->rest, &reader->rest_length, error);
}

/* Returns: (transfer none): 1 to @wanted bytes */
static const uint8_t *
take(VmaReader *reader, size_t wanted, size_t *length, GError **error)
{
    if (!fill(reader, error)) {
        return NULL;
    }
    if (reader->rest_length == 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "the archive is truncated: unexpected end after %" PRIu64 " bytes",
                    reader->position);
        return NULL;
    }
    const uint8_t *bytes = reader->rest;
    *length = MIN(wanted, reader->rest_length);
    reader->rest += *length;
    reader->rest_length -= *length;
    reader->position += *length;
    return bytes;
}

static bool
copy_exactly(VmaReader *reader, uint8_t *to, size_t wanted, GError **error)
{
    for (size_t done = 0, length = 0; done < wanted; done += length) {
        const uint8_t *bytes = take(reader, wanted - done, &length, error);

        if (bytes == NULL) {
            return false;
        }
        memcpy(to + done, bytes, length);
    }
    return true;
}

/* ------------------------------------------------------------------ the header */

static VmaHeader *
read_header(VmaReader *reader, GError **error)
{
    g_autofree uint8_t *bytes = g_malloc0(VMA_HEADER_FIXED_BYTES);

    if (!copy_exactly(reader, bytes, VMA_MAGIC_BYTES, error)) {
        return NULL;
    }
    /* A short file of another kind should not be reported as a truncated archive. */
    if (memcmp(bytes, VMA_HEADER_MAGIC, VMA_MAGIC_BYTES) == 0
        && !copy_exactly(reader, bytes + VMA_MAGIC_BYTES, VMA_HEADER_FIXED_BYTES - VMA_MAGIC_BYTES,
                         error)) {
        return NULL;
    }
    size_t size = vma_header_size(bytes, error);
    if (size == 0) {
        return NULL;
    }
    bytes = g_realloc(bytes, size);
    return copy_exactly(reader, bytes + VMA_HEADER_FIXED_BYTES, size - VMA_HEADER_FIXED_BYTES,
                        error)
               ? vma_header_decode(bytes, size, error)
               : NULL;
}

static size_t
page_count(const VmaDevice *device)
{
    return (size_t)((vma_device_clusters(device) + PAGE_CLUSTERS - 1) / PAGE_CLUSTERS);
}

VmaReader *
vma_reader_new(VmaInput input, gpointer data, GError **error)
{
    g_autoptr(VmaReader) reader = g_new0(VmaReader, 1);

    reader->input = input;
    reader->input_data = data;
    reader->header = read_header(reader, error);
    if (reader->header == NULL) {
        return NULL;
    }
    for (guint i = 0; i < reader->header->devices->len; i++) {
        const VmaDevice *device = reader->header->devices->pdata[i];

        reader->coverage[device->id].device = device;
        reader->coverage[device->id].pages = g_new0(Page, page_count(device));
    }
    return g_steal_pointer(&reader);
}

void
vma_reader_free(VmaReader *reader)
{
    if (reader == NULL) {
        return;
    }
    for (size_t id = 0; id < G_N_ELEMENTS(reader->coverage); id++) {
        Coverage *coverage = &reader->coverage[id];

        for (size_t i = 0; coverage->device != NULL && i < page_count(coverage->device); i++) {
            g_free(coverage->pages[i].bits);
        }
        g_free(coverage->pages);
    }
    vma_header_free(reader->header);
    g_free(reader);
}

const VmaHeader *
vma_reader_header(const VmaReader *reader)
{
    return reader->header;
}

/* ------------------------------------------------------------------ checking an extent */

typedef struct {
    unsigned mask;
    uint8_t id;
    uint64_t cluster;
} Slot;

static Slot
slot_at(const uint8_t *extent, size_t index)
{
    const uint8_t *bytes = extent + VMA_EXTENT_SLOTS_AT + index * VMA_SLOT_BYTES;

    return (Slot){ .mask = (unsigned)vma_get(bytes, 2),
                   .id = bytes[VMA_SLOT_DEVICE_AT],
                   .cluster = vma_get(bytes + VMA_SLOT_CLUSTER_AT, 4) };
}

/* Returns: false if @cluster was seen before */
static bool
mark_seen(Coverage *coverage, uint64_t cluster)
{
    Page *page = &coverage->pages[cluster / PAGE_CLUSTERS];
    size_t byte = (size_t)(cluster % PAGE_CLUSTERS / 8);
    uint8_t bit = (uint8_t)(1U << cluster % 8);

    if (page->count == PAGE_CLUSTERS || (page->bits != NULL && (page->bits[byte] & bit) != 0)) {
        return false;
    }
    if (page->bits == NULL) {
        page->bits = g_malloc0(PAGE_CLUSTERS / 8);
    }
    page->bits[byte] |= bit;
    if (++page->count == PAGE_CLUSTERS) {
        g_clear_pointer(&page->bits, g_free);
    }
    coverage->seen++;
    return true;
}

/* The blocks of @cluster that begin inside @device. */
static size_t
blocks_inside(const VmaDevice *device, uint64_t cluster)
{
    uint64_t bytes = MIN(VMA_CLUSTER_BYTES, device->size_bytes - cluster * VMA_CLUSTER_BYTES);

    return (size_t)((bytes + VMA_BLOCK_BYTES - 1) / VMA_BLOCK_BYTES);
}

static bool
check_slot(VmaReader *reader, Slot slot, GError **error)
{
    Coverage *coverage = &reader->coverage[slot.id];
    const VmaDevice *device = coverage->device;
    uint64_t offset = 0;

    if (device == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "unknown device ID %u", slot.id);
    }
    if (ckd_mul(&offset, slot.cluster, (uint64_t)VMA_CLUSTER_BYTES) || offset >= device->size_bytes
        || slot.mask >> blocks_inside(device, slot.cluster) != 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "cluster %" PRIu64 " reaches past the end of device '%s'", slot.cluster,
                           device->name);
    }
    return mark_seen(coverage, slot.cluster)
           || q_set_error(error, Q_ERROR_INVALID,
                          "cluster %" PRIu64 " of device '%s' appears twice", slot.cluster,
                          device->name);
}

static bool
check_slots(VmaReader *reader, const uint8_t *extent, GError **error)
{
    uint64_t announced = vma_get(extent + VMA_EXTENT_BLOCKS_AT, 2), blocks = 0;
    bool empty = true;

    for (size_t i = 0; i < VMA_EXTENT_SLOTS; i++) {
        Slot slot = slot_at(extent, i);

        if (slot.id == 0 && slot.mask == 0) {
            continue;
        }
        if (!check_slot(reader, slot, error)) {
            return false;
        }
        blocks += slot.mask != 0 ? (uint64_t)__builtin_popcount(slot.mask) : 0;
        empty = false;
    }
    if (blocks != announced) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "its block count is %" PRIu64 ", but its masks have %" PRIu64 " blocks",
                           announced, blocks);
    }
    return !empty || ++reader->empty_extents <= EMPTY_EXTENTS_MAX
           || q_set_error(error, Q_ERROR_INVALID, "more than %d extents are empty",
                          EMPTY_EXTENTS_MAX);
}

static bool
check_extent(VmaReader *reader, const uint8_t *extent, GError **error)
{
    if (memcmp(extent, VMA_EXTENT_MAGIC, VMA_MAGIC_BYTES) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "wrong magic number");
    }
    if (!vma_md5_matches(extent, VMA_EXTENT_BYTES, VMA_EXTENT_MD5_AT)) {
        return q_set_error(error, Q_ERROR_INVALID, "MD5 checksum mismatch");
    }
    if (memcmp(extent + VMA_EXTENT_UUID_AT, reader->header->uuid, VMA_UUID_BYTES) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "it has the UUID of another archive");
    }
    if (vma_get(extent + VMA_EXTENT_RESERVED_AT, 2) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "its reserved field is not 0");
    }
    return check_slots(reader, extent, error);
}

/* ------------------------------------------------------------------ the content of an extent */

static bool
deliver_run(VmaReader *reader, GError **error)
{
    Run run = reader->run;

    reader->run.length = 0;
    for (size_t done = 0, length = run.length; done < run.length; done += length) {
        uint64_t offset = run.offset + done, size = run.device->size_bytes;
        const uint8_t *bytes = run.stored ? take(reader, run.length - done, &length, error) : NULL;

        if (run.stored && bytes == NULL) {
            return false;
        }
        /* The last block is padded. */
        if (offset < size
            && !reader->content(reader->content_data, run.device, offset, bytes,
                                (size_t)MIN(length, size - offset), error)) {
            return false;
        }
    }
    return true;
}

static bool
extend_run(VmaReader *reader, Run next, GError **error)
{
    Run *run = &reader->run;

    if (run->length > 0 && run->device == next.device && run->stored == next.stored
        && run->offset + run->length == next.offset) {
        run->length += next.length;
        return true;
    }
    bool ok = deliver_run(reader, error);
    *run = next;
    return ok;
}

static bool
deliver_slot(VmaReader *reader, Slot slot, GError **error)
{
    const VmaDevice *device = reader->coverage[slot.id].device;
    size_t blocks = blocks_inside(device, slot.cluster);
    size_t step = slot.mask == 0 || slot.mask == G_MAXUINT16 ? blocks : 1;
    bool ok = true;

    for (size_t i = 0; ok && i < blocks; i += step) {
        Run next = { .device = device,
                     .offset = slot.cluster * VMA_CLUSTER_BYTES + i * VMA_BLOCK_BYTES,
                     .length = step * VMA_BLOCK_BYTES,
                     .stored = (slot.mask >> i & 1) != 0 };

        ok = extend_run(reader, next, error);
    }
    return ok;
}

static bool
read_extent(VmaReader *reader, GError **error)
{
    uint8_t extent[VMA_EXTENT_BYTES];
    uint64_t position = reader->position;

    if (!copy_exactly(reader, extent, sizeof extent, error)) {
        return false;
    }
    if (!check_extent(reader, extent, error)) {
        return q_prefix_error(error, "the extent at byte %" PRIu64 " is damaged: ", position);
    }
    for (size_t i = 0; i < VMA_EXTENT_SLOTS; i++) {
        Slot slot = slot_at(extent, i);

        if (slot.id != 0 && !deliver_slot(reader, slot, error)) {
            return false;
        }
    }
    return deliver_run(reader, error);
}

/* The format has no trailer: only this reveals an archive that was cut between two extents. */
static bool
check_complete(const VmaReader *reader, GError **error)
{
    for (guint i = 0; i < reader->header->devices->len; i++) {
        const VmaDevice *device = reader->header->devices->pdata[i];
        uint64_t all = vma_device_clusters(device), seen = reader->coverage[device->id].seen;

        if (seen < all) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "the archive is incomplete: missing clusters in device '%s' "
                               "(%" PRIu64 " of %" PRIu64 ")",
                               device->name, all - seen, all);
        }
    }
    return true;
}

bool
vma_reader_run(VmaReader *reader, VmaContent content, gpointer data, GError **error)
{
    reader->content = content;
    reader->content_data = data;
    while (fill(reader, error)) {
        if (reader->rest_length == 0) {
            return check_complete(reader, error);
        }
        if (!read_extent(reader, error)) {
            return false;
        }
    }
    return false;
}
