#include "backup/core/vma_writer.h"
#include "backup/core/vma_priv.h"

struct VmaWriter {
    const VmaHeader *header;
    VmaOutput output;
    gpointer data;
    uint8_t *extent; /* its header, then room for all of its blocks */
    size_t slots, blocks;
    uint64_t clusters_left;
};

VmaWriter *
vma_writer_new(const VmaHeader *header, VmaOutput output, gpointer data, GError **error)
{
    g_autoptr(GBytes) bytes = vma_header_encode(header, error);

    if (bytes == NULL
        || !output(data, g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes), error)) {
        return NULL;
    }
    VmaWriter *writer = g_new0(VmaWriter, 1);
    writer->header = header;
    writer->output = output;
    writer->data = data;
    writer->extent = g_malloc0(VMA_EXTENT_BYTES + (size_t)VMA_EXTENT_SLOTS * VMA_CLUSTER_BYTES);
    for (guint i = 0; i < header->devices->len; i++) {
        writer->clusters_left += vma_device_clusters(header->devices->pdata[i]);
    }
    return writer;
}

void
vma_writer_free(VmaWriter *writer)
{
    if (writer != NULL) {
        g_free(writer->extent);
        g_free(writer);
    }
}

static uint8_t *
next_block(const VmaWriter *writer)
{
    return writer->extent + VMA_EXTENT_BYTES + writer->blocks * VMA_BLOCK_BYTES;
}

uint8_t *
vma_writer_buffer(VmaWriter *writer, size_t *clusters)
{
    *clusters = VMA_EXTENT_SLOTS - writer->slots;
    return next_block(writer);
}

static bool
write_extent(VmaWriter *writer, GError **error)
{
    uint8_t *extent = writer->extent;

    memcpy(extent, VMA_EXTENT_MAGIC, VMA_MAGIC_BYTES);
    vma_put(extent + VMA_EXTENT_BLOCKS_AT, 2, writer->blocks);
    memcpy(extent + VMA_EXTENT_UUID_AT, writer->header->uuid, VMA_UUID_BYTES);
    vma_md5(extent, VMA_EXTENT_BYTES, VMA_EXTENT_MD5_AT, extent + VMA_EXTENT_MD5_AT);
    bool ok = writer->output(writer->data, extent, (size_t)(next_block(writer) - extent), error);
    memset(extent, 0, VMA_EXTENT_BYTES);
    writer->slots = writer->blocks = 0;
    return ok;
}

static bool
add_slot(VmaWriter *writer, const VmaDevice *device, uint64_t cluster, unsigned mask,
         GError **error)
{
    uint8_t *slot = writer->extent + VMA_EXTENT_SLOTS_AT + writer->slots * VMA_SLOT_BYTES;

    g_assert(cluster < vma_device_clusters(device) && writer->clusters_left > 0);
    vma_put(slot, 2, mask);
    slot[VMA_SLOT_DEVICE_AT] = device->id;
    vma_put(slot + VMA_SLOT_CLUSTER_AT, 4, cluster);
    writer->clusters_left--;
    return ++writer->slots < VMA_EXTENT_SLOTS || write_extent(writer, error);
}

/* Moves the blocks of @cluster that are not zero behind those already in the extent.
 * Returns: their mask */
static unsigned
keep_blocks(VmaWriter *writer, const uint8_t *cluster)
{
    static const uint8_t zeros[VMA_BLOCK_BYTES];
    unsigned mask = 0;

    for (size_t i = 0; i < VMA_CLUSTER_BLOCKS; i++) {
        const uint8_t *block = cluster + i * VMA_BLOCK_BYTES;

        if (memcmp(block, zeros, VMA_BLOCK_BYTES) == 0) {
            continue;
        }
        if (block != next_block(writer)) {
            memcpy(next_block(writer), block, VMA_BLOCK_BYTES);
        }
        writer->blocks++;
        mask |= 1U << i;
    }
    return mask;
}

bool
vma_writer_add_data(VmaWriter *writer, const VmaDevice *device, uint64_t first, size_t count,
                    GError **error)
{
    uint8_t *buffer = next_block(writer);
    size_t length = count * VMA_CLUSTER_BYTES;
    size_t filled = (size_t)MIN(length, device->size_bytes - first * VMA_CLUSTER_BYTES);
    bool ok = true;

    g_assert(count <= VMA_EXTENT_SLOTS - writer->slots);
    memset(buffer + filled, 0, length - filled);
    for (size_t i = 0; ok && i < count; i++) {
        unsigned mask = keep_blocks(writer, buffer + i * VMA_CLUSTER_BYTES);

        ok = add_slot(writer, device, first + i, mask, error);
    }
    return ok;
}

bool
vma_writer_add_holes(VmaWriter *writer, const VmaDevice *device, uint64_t first, size_t count,
                     GError **error)
{
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        ok = add_slot(writer, device, first + i, 0, error);
    }
    return ok;
}

bool
vma_writer_finish(VmaWriter *writer, GError **error)
{
    g_assert(writer->clusters_left == 0);
    return (writer->slots == 0 && writer->header->devices->len > 0) || write_extent(writer, error);
}
