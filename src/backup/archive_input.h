#pragma once
#include "storage/files/files.h"

/*
 * The bytes of an archive on their way out of a file: one thread reads and hashes them, and another
 * decompresses them. The compression is recognised by the first bytes: zstd by the library, and
 * gzip, lzop and bzip2 by those programs.
 */
typedef struct ArchiveInput ArchiveInput;

/** archive_input_new: @stream must outlive the result. @sha256: (nullable): that the file must have
 */
ArchiveInput *archive_input_new(FileStream *stream, const char *sha256);
void archive_input_free(ArchiveInput *input);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ArchiveInput, archive_input_free)

/** archive_input_read: a VmaInput. The end is reported only if the decompressor's checksum and the
 *  SHA-256 are right. Errors: also Q_ERROR_BUSY after q_stop_take() */
bool archive_input_read(gpointer input, const uint8_t **bytes, size_t *length, GError **error);
