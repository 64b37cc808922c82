#include "backup/archive_input.h"
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <zstd.h>
#include "backup/queue.h"
#include "backup/sha256.h"
#include "sys/fd.h"
#include "sys/stop.h"

enum { MAGIC_BYTES = 4, STOP_POLL_MS = 200 };

struct ArchiveInput {
    FileStream *stream;
    char *expected_sha256;
    BackupQueue *stored; /* the file's bytes */
    BackupQueue *plain;  /* decompressed; NULL if they are not compressed, or not known yet */
    GThread *reader, *decompressor, *feeder;
    const uint8_t *first; /* the first buffer of @stored; NULL before it is received */
    size_t first_length;

    const char *program; /* that decompresses, if the library does not */
    GPid pid;
    int to_program;
    FileStream *from_program;
};

/* Reads at least MAGIC_BYTES, except at the end. @length: (out) */
static bool
fill_buffer(BackupQueue *queue, FileStream *stream, const uint8_t **bytes, size_t *length,
            GError **error)
{
    *length = 0;
    for (size_t got = 1; got > 0 && *length < MAGIC_BYTES;) {
        uint8_t *buffer = backup_queue_buffer(queue, error); /* again: it notices a cancellation */
        int failed = buffer != NULL ? files_stream_read(stream, buffer + *length,
                                                        BACKUP_BUFFER_BYTES - *length, &got)
                                    : 0;

        if (buffer == NULL || (failed != 0 && failed != EAGAIN)) {
            return buffer != NULL && q_set_error_errno(error, failed, "cannot read the archive");
        }
        *bytes = buffer;
        *length += failed == 0 ? got : 0;
    }
    return true;
}

static void
end_queue(BackupQueue *queue, const GError *failure)
{
    if (failure != NULL) {
        backup_queue_fail(queue, failure);
    } else {
        backup_queue_send(queue, 0);
    }
}

static gpointer
read_file(gpointer data)
{
    ArchiveInput *input = data;
    BackupSha256 *sha256 = input->expected_sha256 != NULL ? backup_sha256_new() : NULL;
    g_autoptr(GError) error = NULL;
    const uint8_t *bytes = NULL;
    size_t length;

    while (fill_buffer(input->stored, input->stream, &bytes, &length, &error) && length > 0) {
        backup_queue_send(input->stored, length); /* only this thread overwrites it */
        if (sha256 != NULL) {
            backup_sha256_add(sha256, bytes, length);
        }
    }
    g_autofree char *digest = sha256 != NULL ? backup_sha256_finish(sha256) : NULL;
    if (error == NULL && g_strcmp0(digest, input->expected_sha256) != 0) {
        q_set_error(&error, Q_ERROR_INVALID,
                    "the archive is damaged or truncated: its SHA-256 is not the one in its log");
    }
    end_queue(input->stored, error);
    return NULL;
}

/* The first buffer, then those that follow. */
static bool
next_stored(ArchiveInput *input, int wait_ms, const uint8_t **bytes, size_t *length, GError **error)
{
    if (input->first_length == 0) {
        return backup_queue_receive(input->stored, wait_ms, bytes, length, error);
    }
    *bytes = input->first;
    *length = input->first_length;
    input->first_length = 0;
    return true;
}

/* ------------------------------------------------------------------ zstd */

/* @left: (out): 0 if a frame has just ended */
static bool
decompress_buffer(ArchiveInput *input, ZSTD_DCtx *zstd, ZSTD_inBuffer *from, size_t *left,
                  GError **error)
{
    for (bool more = true; more;) {
        ZSTD_outBuffer to = { backup_queue_buffer(input->plain, error), BACKUP_BUFFER_BYTES, 0 };

        if (to.dst == NULL) {
            return false;
        }
        *left = ZSTD_decompressStream(zstd, &to, from);
        if (ZSTD_isError(*left)) {
            return q_set_error(error, Q_ERROR_INVALID, "the archive is damaged: zstd: %s",
                               ZSTD_getErrorName(*left));
        }
        if (to.pos > 0) {
            backup_queue_send(input->plain, to.pos);
        }
        more = from->pos < from->size || (to.pos == to.size && *left > 0);
    }
    return true;
}

static gpointer
decompress_zstd(gpointer data)
{
    ArchiveInput *input = data;
    ZSTD_DCtx *zstd = ZSTD_createDCtx();
    g_autoptr(GError) error = NULL;
    const uint8_t *bytes = NULL;
    size_t length = 0, left = 0;

    while (next_stored(input, 0, &bytes, &length, &error) && length > 0
           && decompress_buffer(input, zstd, &(ZSTD_inBuffer){ bytes, length, 0 }, &left, &error)) {
    }
    if (error == NULL && left > 0) {
        q_set_error(&error, Q_ERROR_INVALID,
                    "the archive is truncated: the zstd stream has no end");
    }
    ZSTD_freeDCtx(zstd);
    end_queue(input->plain, error);
    return NULL;
}

/* ------------------------------------------------------------------ other programs */

/* Returns: (transfer full) (nullable): the GError of reading the file */
static gpointer
feed_program(gpointer data)
{
    ArchiveInput *input = data;
    GError *error = NULL;
    const uint8_t *bytes = NULL;
    size_t length = 0;

    while (next_stored(input, 0, &bytes, &length, &error) && length > 0) {
        if (!q_write_all(input->to_program, bytes, length)) {
            q_set_error(&error, Q_ERROR_INVALID, "the archive is damaged: %s stops before its end",
                        input->program);
            break;
        }
    }
    close(input->to_program);
    return error;
}

static gpointer
collect_from_program(gpointer data)
{
    ArchiveInput *input = data;
    g_autoptr(GError) error = NULL;
    const uint8_t *bytes = NULL;
    size_t length;
    int status = -1;

    while (fill_buffer(input->plain, input->from_program, &bytes, &length, &error) && length > 0) {
        backup_queue_send(input->plain, length);
    }
    if (error != NULL) {
        kill(input->pid, SIGKILL);
        backup_queue_fail(input->stored, NULL);
    }
    waitpid(input->pid, &status, 0);
    g_autoptr(GError) unread = g_thread_join(input->feeder);
    if (error == NULL && unread == NULL && status != 0) {
        q_set_error(&error, Q_ERROR_INVALID,
                    "the archive is damaged or truncated: %s cannot decompress it", input->program);
    }
    end_queue(input->plain, error != NULL ? error : unread);
    return NULL;
}

static bool
start_program(ArchiveInput *input, const char *program, GError **error)
{
    const char *argv[] = { program, "-d", "-c", NULL };
    GSpawnFlags flags =
        G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_STDERR_TO_DEV_NULL;
    int from_program = -1;

    if (!g_spawn_async_with_pipes(NULL, (char **)argv, NULL, flags, NULL, NULL, &input->pid,
                                  &input->to_program, &from_program, NULL, NULL)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "cannot run %s to decompress the archive: install the package %s",
                           program, program);
    }
    input->program = program;
    input->from_program = files_stream_of(from_program);
    input->plain = backup_queue_new();
    input->feeder = backup_thread_new("feed", feed_program, input);
    input->decompressor = backup_thread_new(program, collect_from_program, input);
    return true;
}

/* ------------------------------------------------------------------ the caller's thread */

static bool
starts_with(const ArchiveInput *input, const char *magic)
{
    return input->first_length >= MAGIC_BYTES && memcmp(input->first, magic, strlen(magic)) == 0;
}

static bool
start_decompressor(ArchiveInput *input, GError **error)
{
    /* pzstd begins with a skippable frame. */
    if (starts_with(input, "\x28\xb5\x2f\xfd") || starts_with(input, "\x50\x2a\x4d\x18")) {
        input->plain = backup_queue_new();
        input->decompressor = backup_thread_new("zstd", decompress_zstd, input);
        return true;
    }
    const char *program = starts_with(input, "\x1f\x8b")  ? "gzip"
                          : starts_with(input, "\x89LZO") ? "lzop"
                          : starts_with(input, "BZh")     ? "bzip2"
                                                          : NULL;
    return program == NULL || start_program(input, program, error);
}

ArchiveInput *
archive_input_new(FileStream *stream, const char *sha256)
{
    ArchiveInput *input = g_new0(ArchiveInput, 1);

    input->stream = stream;
    input->expected_sha256 = g_strdup(sha256);
    input->stored = backup_queue_new();
    input->reader = backup_thread_new("archive", read_file, input);
    return input;
}

void
archive_input_free(ArchiveInput *input)
{
    if (input == NULL) {
        return;
    }
    backup_queue_fail(input->stored, NULL);
    if (input->plain != NULL) {
        backup_queue_fail(input->plain, NULL);
        g_thread_join(input->decompressor);
    }
    g_thread_join(input->reader);
    files_stream_close(input->from_program);
    backup_queue_free(input->stored);
    backup_queue_free(input->plain);
    g_free(input->expected_sha256);
    g_free(input);
}

static bool
try_read(ArchiveInput *input, const uint8_t **bytes, size_t *length, GError **error)
{
    if (input->first == NULL
        && !(backup_queue_receive(input->stored, STOP_POLL_MS, &input->first, &input->first_length,
                                  error)
             && start_decompressor(input, error))) {
        return false;
    }
    return input->plain != NULL
               ? backup_queue_receive(input->plain, STOP_POLL_MS, bytes, length, error)
               : next_stored(input, STOP_POLL_MS, bytes, length, error);
}

bool
archive_input_read(gpointer input, const uint8_t **bytes, size_t *length, GError **error)
{
    while (!q_stop_take()) {
        g_autoptr(GError) cause = NULL;

        if (try_read(input, bytes, length, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_TIMEOUT) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return false;
        }
    }
    return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
}
