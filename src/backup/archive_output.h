#pragma once
#include <stdatomic.h>
#include "storage/files/files.h"

/* The bytes of an archive on their way into a file: compressed by zstd's threads, then hashed and
 * written by another thread. */
typedef struct ArchiveOutput ArchiveOutput;

/** archive_output_new: @threads: of zstd; 0: no compression. @written_bytes: counts what has
 *  reached @stream. Both pointers must outlive the result. */
ArchiveOutput *archive_output_new(FileStream *stream, int threads,
                                  atomic_uint_fast64_t *written_bytes, GError **error);
void archive_output_free(ArchiveOutput *output);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ArchiveOutput, archive_output_free)

/** archive_output_write: a VmaOutput; @data is the ArchiveOutput. */
bool archive_output_write(gpointer data, const void *bytes, size_t length,
                          GError **error) Q_MUST_CHECK;

/** archive_output_finish: waits until all is on disk. Returns: (transfer full): the SHA-256 */
char *archive_output_finish(ArchiveOutput *output, GError **error);
