#pragma once
#include <string.h>
#include "backup/core/vma_header.h"

/* The layout of an extent, and the encoding that it shares with the header. */

#define VMA_HEADER_MAGIC "VMA" /* with its NUL */
#define VMA_EXTENT_MAGIC "VMAE"

enum {
    VMA_MAGIC_BYTES = 4,
    VMA_MD5_BYTES = 16,
    VMA_CLUSTER_BLOCKS = VMA_CLUSTER_BYTES / VMA_BLOCK_BYTES,

    VMA_EXTENT_BYTES = 512,
    VMA_EXTENT_RESERVED_AT = 4,
    VMA_EXTENT_BLOCKS_AT = 6,
    VMA_EXTENT_UUID_AT = 8,
    VMA_EXTENT_MD5_AT = 24,
    VMA_EXTENT_SLOTS_AT = 40,
    VMA_EXTENT_SLOTS = 59,

    VMA_SLOT_BYTES = 8,
    VMA_SLOT_DEVICE_AT = 3,
    VMA_SLOT_CLUSTER_AT = 4,
};

/* Big-endian numbers of @width bytes, at most 8. Inline: each TiB of a disk has 16 million slots.
 */
static inline uint64_t
vma_get(const uint8_t *at, size_t width)
{
    uint64_t value = 0;

    memcpy((uint8_t *)&value + sizeof value - width, at, width);
    return GUINT64_FROM_BE(value);
}

static inline void
vma_put(uint8_t *at, size_t width, uint64_t value)
{
    uint64_t big = GUINT64_TO_BE(value);

    memcpy(at, (uint8_t *)&big + sizeof big - width, width);
}

/** vma_md5: of @length bytes, with the field at @field_at counted as zeros. @digest may be that
 *  field. */
void vma_md5(const uint8_t *bytes, size_t length, size_t field_at, uint8_t *digest);
bool vma_md5_matches(const uint8_t *bytes, size_t length, size_t field_at);
