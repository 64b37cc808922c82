#pragma once
#include <string.h>
#include "base/wire.h"

/* Builds send streams field by field, independently of the parsers' constants. */

enum { DRR_BEGIN, DRR_OBJECT, DRR_FREEOBJECTS, DRR_WRITE, DRR_FREE, DRR_END };

static inline void
put_zeroes(GByteArray *stream, size_t length)
{
    g_byte_array_set_size(stream, stream->len + length);
    memset(stream->data + stream->len - length, 0, length);
}

/* @words: the first six 64-bit words of the record's union */
static inline void
zfs_put(GByteArray *stream, uint32_t type, const uint64_t words[6], size_t payload_bytes)
{
    q_put_u32(stream, type);
    q_put_u32(stream, 0);
    for (int i = 0; i < 6; i++) {
        q_put_u64(stream, words[i]);
    }
    put_zeroes(stream, 256 + payload_bytes);
}
#define ZFS_PUT(stream, type, payload_bytes, ...)                                                  \
    zfs_put(stream, type, (const uint64_t[6]){ __VA_ARGS__ }, payload_bytes)

/* The records of OpenZFS 2 for a zvol: object 1 has the data, and object 2 the size. Written:
 * 512 to 1024. Free: 2048 to 4096, and from 8192 on. */
static inline GByteArray *
zvol_stream(void)
{
    GByteArray *stream = g_byte_array_new();

    ZFS_PUT(stream, DRR_BEGIN, 0, 0x2F5BACBAC, 1, 1700000000, 3 | (uint64_t)0xc << 32, 22, 11);
    ZFS_PUT(stream, DRR_OBJECT, 0, 1, 23, 512);
    ZFS_PUT(stream, DRR_FREE, 0, 1, 8192, G_MAXUINT64);
    ZFS_PUT(stream, DRR_WRITE, 512, 1, 23, 512, 512);
    ZFS_PUT(stream, DRR_FREE, 0, 1, 2048, 2048);
    ZFS_PUT(stream, DRR_OBJECT, 0, 2, 24, 512);
    ZFS_PUT(stream, DRR_FREE, 0, 2, 512, G_MAXUINT64);
    ZFS_PUT(stream, DRR_WRITE, 512, 2, 24, 0, 512);
    ZFS_PUT(stream, DRR_FREEOBJECTS, 0, 3, 29);
    ZFS_PUT(stream, DRR_END, 0, 0);
    return stream;
}

/* A command with a path, a file offset and a size. */
static inline void
btrfs_put(GByteArray *stream, uint8_t type, const char *path, uint64_t offset, uint64_t size)
{
    uint32_t length = strlen(path);

    q_put_u32(stream, 4 + length + 24);
    q_put_u8(stream, type);
    put_zeroes(stream, 5);
    q_put_u32(stream, 15 | length << 16);
    g_byte_array_append(stream, (const uint8_t *)path, length);
    q_put_u32(stream, 18 | 8 << 16);
    q_put_u64(stream, offset);
    q_put_u32(stream, 4 | 8 << 16);
    q_put_u64(stream, size);
}

/* Has one command of @type for bytes 512 to 1024 of @path. */
static inline GByteArray *
btrfs_stream(uint8_t type, const char *path)
{
    GByteArray *stream = g_byte_array_new();

    g_byte_array_append(stream, (const uint8_t *)"btrfs-stream", 13);
    q_put_u32(stream, 1);
    btrfs_put(stream, 2, "vm-100-disk-0@b", 0, 0);
    btrfs_put(stream, type, path, 512, 512);
    btrfs_put(stream, 21, "", 0, 0);
    return stream;
}
