#pragma once
#include "base/error.h"

/* The header of a VMA archive. The format is described in docs/internals/backup.md. */

enum {
    VMA_BLOCK_BYTES = 4096,
    VMA_CLUSTER_BYTES = 65536,
    VMA_UUID_BYTES = 16,
    VMA_DEVICES_MAX = 254,
    VMA_FILE_MAX_BYTES = 65535,
    VMA_HEADER_FIXED_BYTES = 12288, /* before the blob area */
    VMA_HEADER_MAX_BYTES = 512 * 1024,
};

/* Of all devices of one archive together. It bounds the reader's cluster bitmaps to 256 MiB. */
#define VMA_TOTAL_MAX_BYTES (UINT64_C(128) << 40)

typedef struct {
    uint8_t id; /* 1 to VMA_DEVICES_MAX */
    char *name; /* "drive-scsi0" */
    uint64_t size_bytes;
} VmaDevice;

typedef struct {
    char *name; /* "qemu-server.conf" */
    GBytes *content;
} VmaFile;

typedef struct {
    uint8_t uuid[VMA_UUID_BYTES];
    int64_t created_s;
    GPtrArray *files;   /* VmaFile */
    GPtrArray *devices; /* VmaDevice, by rising ID */
} VmaHeader;

VmaHeader *vma_header_new(const uint8_t uuid[VMA_UUID_BYTES], int64_t created_s);
void vma_header_free(VmaHeader *header);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmaHeader, vma_header_free)

/** vma_header_add_file: Errors: Q_ERROR_INVALID: too large, or a duplicate name */
bool vma_header_add_file(VmaHeader *header, const char *name, const void *content, size_t length,
                         GError **error);

/** vma_header_add_device: @id: above those added before.
 *  Errors: Q_ERROR_INVALID: a bad size, or a duplicate or reserved name */
bool vma_header_add_device(VmaHeader *header, unsigned id, const char *name, uint64_t size_bytes,
                           GError **error);

GBytes *vma_header_file(const VmaHeader *header, const char *name); /* borrowed, or NULL */
uint64_t vma_header_total_bytes(const VmaHeader *header);           /* of all devices */
uint64_t vma_device_clusters(const VmaDevice *device);

GBytes *vma_header_encode(const VmaHeader *header, GError **error); /* (transfer full) */

/** vma_header_size: checks the first VMA_HEADER_FIXED_BYTES of an archive.
 *  Returns: the size of the whole header, at most VMA_HEADER_MAX_BYTES; 0 with Q_ERROR_INVALID */
size_t vma_header_size(const uint8_t *fixed, GError **error);

/** vma_header_decode: @length: from vma_header_size(). Errors: Q_ERROR_INVALID */
VmaHeader *vma_header_decode(const uint8_t *bytes, size_t length, GError **error);
