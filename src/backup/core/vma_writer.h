#pragma once
#include "backup/core/vma_header.h"

/*
 * Writes a VMA archive as a stream, with one extent (3.7 MiB) of memory. The caller adds every
 * cluster of every device once, and reads disk data straight into the writer's buffer.
 */
typedef struct VmaWriter VmaWriter;

typedef bool (*VmaOutput)(gpointer data, const void *bytes, size_t length, GError **error);

/** vma_writer_new: writes @header, which must outlive the writer. */
VmaWriter *vma_writer_new(const VmaHeader *header, VmaOutput output, gpointer data, GError **error);
void vma_writer_free(VmaWriter *writer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmaWriter, vma_writer_free)

/** vma_writer_buffer: @clusters: (out): how many fit, at least one.
 *  Returns: (transfer none): where the data for the next vma_writer_add_data() belongs */
uint8_t *vma_writer_buffer(VmaWriter *writer, size_t *clusters);

/** vma_writer_add_data: @count clusters from @first on are in the buffer, up to the device's end.
 *  Blocks of zeros are left out of the archive. */
bool vma_writer_add_data(VmaWriter *writer, const VmaDevice *device, uint64_t first, size_t count,
                         GError **error);

bool vma_writer_add_holes(VmaWriter *writer, const VmaDevice *device, uint64_t first, size_t count,
                          GError **error);

/** vma_writer_finish: writes the last extent. */
bool vma_writer_finish(VmaWriter *writer, GError **error);
