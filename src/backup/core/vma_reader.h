#pragma once
#include "backup/core/vma_header.h"

/*
 * Reads a VMA archive as a stream and checks all of it. The archive is untrusted: whatever is wrong
 * with it is Q_ERROR_INVALID. Beyond the header, memory is needed only for one bit per cluster in
 * those 2 GiB ranges of a device that have begun but are not complete.
 */
typedef struct VmaReader VmaReader;

/** VmaInput: @bytes: (out): the next part of the archive, valid until the next call.
 *  @length: (out): 0 at the end */
typedef bool (*VmaInput)(gpointer data, const uint8_t **bytes, size_t *length, GError **error);

/** VmaContent: a range of @device, never past its end. @bytes: (nullable): NULL for zeros */
typedef bool (*VmaContent)(gpointer data, const VmaDevice *device, uint64_t offset,
                           const uint8_t *bytes, size_t length, GError **error);

/** vma_reader_new: reads and checks the header. */
VmaReader *vma_reader_new(VmaInput input, gpointer data, GError **error);
void vma_reader_free(VmaReader *reader);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmaReader, vma_reader_free)

const VmaHeader *vma_reader_header(const VmaReader *reader); /* borrowed */

/**
 * vma_reader_run:
 *
 * Reads to the end of the input. @content gets each byte of each device at most once, and exactly
 * once if the result is true. Until then nothing that it got may be relied on.
 */
bool vma_reader_run(VmaReader *reader, VmaContent content, gpointer data, GError **error);
