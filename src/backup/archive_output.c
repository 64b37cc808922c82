#include "backup/archive_output.h"
#include <string.h>
#include <zstd.h>
#include "backup/queue.h"
#include "backup/sha256.h"

/* zstd buffers about three jobs for each thread; its own choice would be twice this size. */
enum { ZSTD_JOB_BYTES = 4 * 1024 * 1024 };

struct ArchiveOutput {
    FileStream *stream;
    atomic_uint_fast64_t *written_bytes;
    ZSTD_CCtx *zstd;       /* NULL: no compression */
    ZSTD_outBuffer buffer; /* of the queue; dst is NULL between two */
    BackupQueue *queue;
    GThread *writer;
    BackupSha256 *sha256;
};

/* Returns: (transfer full) (nullable): the GError */
static gpointer
write_buffers(gpointer data)
{
    ArchiveOutput *output = data;
    const uint8_t *bytes = NULL;
    size_t length = 0;
    GError *error = NULL;
    int failed = 0;

    while (failed == 0 && backup_queue_receive(output->queue, 0, &bytes, &length, &error)) {
        if (length == 0) {
            failed = files_stream_sync(output->stream);
            break;
        }
        if (!files_stream_has_room(output->stream, length, &error)) {
            q_prefix_error(&error, "cannot write the archive: ");
            backup_queue_fail(output->queue, error);
            break;
        }
        backup_sha256_add(output->sha256, bytes, length);
        failed = files_stream_write(output->stream, bytes, length);
        *output->written_bytes += length;
    }
    if (failed != 0) {
        q_set_error_errno(&error, failed, "cannot write the archive");
        backup_queue_fail(output->queue, error);
    }
    return error;
}

static bool
check_zstd(size_t result, GError **error)
{
    return !ZSTD_isError(result)
           || q_set_error(error, Q_ERROR_IO, "cannot compress the archive: %s",
                          ZSTD_getErrorName(result));
}

/* The checksum is the only one that covers disk data, and is off by default. */
static bool
start_zstd(ArchiveOutput *output, int threads, GError **error)
{
    ZSTD_CCtx *zstd = output->zstd = ZSTD_createCCtx();

    return check_zstd(ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1), error)
           && check_zstd(ZSTD_CCtx_setParameter(zstd, ZSTD_c_nbWorkers, threads), error)
           && check_zstd(ZSTD_CCtx_setParameter(zstd, ZSTD_c_jobSize, ZSTD_JOB_BYTES), error);
}

ArchiveOutput *
archive_output_new(FileStream *stream, int threads, atomic_uint_fast64_t *written_bytes,
                   GError **error)
{
    g_autoptr(ArchiveOutput) output = g_new0(ArchiveOutput, 1);

    output->stream = stream;
    output->written_bytes = written_bytes;
    output->queue = backup_queue_new();
    output->sha256 = backup_sha256_new();
    if (threads > 0 && !start_zstd(output, threads, error)) {
        return NULL;
    }
    output->writer = backup_thread_new("archive", write_buffers, output);
    return g_steal_pointer(&output);
}

void
archive_output_free(ArchiveOutput *output)
{
    if (output == NULL) {
        return;
    }
    if (output->writer != NULL) {
        backup_queue_fail(output->queue, NULL);
        GError *error = g_thread_join(output->writer);
        g_clear_error(&error);
    }
    if (output->sha256 != NULL) {
        g_free(backup_sha256_finish(output->sha256));
    }
    ZSTD_freeCCtx(output->zstd);
    backup_queue_free(output->queue);
    g_free(output);
}

static void
send_buffer(ArchiveOutput *output)
{
    if (output->buffer.pos > 0) {
        backup_queue_send(output->queue, output->buffer.pos);
    }
    output->buffer = (ZSTD_outBuffer){ 0 };
}

static bool
make_room(ArchiveOutput *output, GError **error)
{
    if (output->buffer.pos == output->buffer.size) {
        send_buffer(output);
        output->buffer.dst = backup_queue_buffer(output->queue, error);
        output->buffer.size = output->buffer.dst != NULL ? BACKUP_BUFFER_BYTES : 0;
    }
    return output->buffer.dst != NULL;
}

static void
copy_some(ZSTD_outBuffer *to, ZSTD_inBuffer *from)
{
    size_t length = MIN(to->size - to->pos, from->size - from->pos);

    memcpy((char *)to->dst + to->pos, (const char *)from->src + from->pos, length);
    to->pos += length;
    from->pos += length;
}

bool
archive_output_write(gpointer data, const void *bytes, size_t length, GError **error)
{
    ArchiveOutput *output = data;
    ZSTD_inBuffer input = { .src = bytes, .size = length };

    while (input.pos < input.size) {
        if (!make_room(output, error)) {
            return false;
        }
        if (output->zstd == NULL) {
            copy_some(&output->buffer, &input);
        } else if (!check_zstd(
                       ZSTD_compressStream2(output->zstd, &output->buffer, &input, ZSTD_e_continue),
                       error)) {
            return false;
        }
    }
    return true;
}

char *
archive_output_finish(ArchiveOutput *output, GError **error)
{
    for (size_t left = output->zstd != NULL; left > 0;) {
        if (!make_room(output, error)) {
            return NULL;
        }
        left =
            ZSTD_compressStream2(output->zstd, &output->buffer, &(ZSTD_inBuffer){ 0 }, ZSTD_e_end);
        if (!check_zstd(left, error)) {
            return NULL;
        }
    }
    send_buffer(output);
    backup_queue_send(output->queue, 0);
    GError *failure = g_thread_join(g_steal_pointer(&output->writer));
    if (failure != NULL) {
        g_propagate_error(error, failure);
        return NULL;
    }
    return backup_sha256_finish(g_steal_pointer(&output->sha256));
}
