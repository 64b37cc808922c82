#include "replication/target/receive_first.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/space.h"

/* The file begins with one line of JSON, which names the snapshot. The saved stream follows. */

enum { HEADER_MAX_BYTES = 4096, PIECE_BYTES = 256 * 1024 };

struct FirstTransfer {
    char *path;
    JsonObject *offer;
    bool is_resumable;
    bool has_tokens; /* the storage resumes streams itself */
    int fd;          /* of the file while the stream is saved; else -1 */
    off_t header_bytes, saved_bytes;
    uint64_t unchecked_bytes;
};

static void
read_offer(FirstTransfer *first, const char *token)
{
    char line[HEADER_MAX_BYTES];
    int fd = open(first->path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return;
    }
    ssize_t length = read(fd, line, sizeof line);
    off_t size_bytes = lseek(fd, 0, SEEK_END);
    const char *end = length > 0 ? memchr(line, '\n', (size_t)length) : NULL;
    g_autoptr(JsonObject) header = end != NULL ? q_json_parse_object(line, end - line, NULL) : NULL;
    close(fd);
    if (header == NULL || size_bytes < 0) {
        return;
    }
    first->header_bytes = end - line + 1;
    first->saved_bytes = size_bytes - first->header_bytes;
    if (token != NULL && *token != '\0') {
        json_object_set_string_member(header, "token", token);
    } else if (token == NULL && first->saved_bytes > 0) {
        json_object_set_int_member(header, "offset", first->saved_bytes);
    } else {
        return;
    }
    first->offer = g_steal_pointer(&header);
}

FirstTransfer *
first_transfer_new(StorageSet *set, const char *volid, bool is_resumable, GPtrArray **snapshots,
                   GError **error)
{
    g_autofree char *token = NULL;
    g_autofree char *path = storage_first_file(set, volid, error);

    *snapshots = path != NULL ? storage_first_snapshots(set, volid, &token, error) : NULL;
    if (*snapshots == NULL) {
        return NULL;
    }
    FirstTransfer *first = g_new(FirstTransfer, 1);
    *first = (FirstTransfer){ .path = g_steal_pointer(&path),
                              .is_resumable = is_resumable,
                              .has_tokens = token != NULL,
                              .fd = -1 };
    if (is_resumable) {
        read_offer(first, token);
    }
    return first;
}

static void
close_file(FirstTransfer *first)
{
    if (first->fd >= 0) {
        close(first->fd);
        first->fd = -1;
    }
}

void
first_transfer_free(FirstTransfer *first)
{
    close_file(first);
    g_clear_pointer(&first->offer, json_object_unref);
    g_free(first->path);
    g_free(first);
}

JsonObject *
first_transfer_offer(const FirstTransfer *first)
{
    return first->offer != NULL ? json_object_ref(first->offer) : json_object_new();
}

void
first_transfer_end(FirstTransfer *first)
{
    close_file(first);
    g_clear_pointer(&first->offer, json_object_unref);
    first->saved_bytes = 0;
    unlink(first->path);
}

static bool
write_header(FirstTransfer *first, JsonObject *request, GError **error)
{
    g_autoptr(JsonObject) header = q_json_with_string("name", q_json_string(request, "name", ""));
    g_autofree char *directory = g_path_get_dirname(first->path);

    q_json_set_optional(header, "id", q_json_string(request, "id", NULL));
    q_json_set_optional(header, "base", q_json_string(request, "base", NULL));
    g_autofree char *text = q_json_object_text(header, Q_JSON_COMPACT);
    g_autofree char *line = g_strconcat(text, "\n", NULL);
    first->header_bytes = (off_t)strlen(line);
    return q_file_make_dir(directory, 0750, error)
           && q_file_write_atomic(first->path, line, strlen(line), 0600, error);
}

bool
first_transfer_begin(FirstTransfer *first, JsonObject *request, StorageStream *stream,
                     GError **error)
{
    if (q_json_bool(request, "resume", false)) {
        if (first->offer == NULL
            || strcmp(q_json_string(first->offer, "name", ""), stream->snapshot) != 0) {
            return q_set_error(error, Q_ERROR_INVALID, "snapshot '%s' cannot be resumed",
                               stream->snapshot);
        }
        stream->is_rest = first->has_tokens;
    } else {
        first_transfer_end(first);
        if (first->is_resumable && !write_header(first, request, error)) {
            return false;
        }
    }
    if (!first->is_resumable || first->has_tokens) {
        first->saved_bytes = 0;
        return true;
    }
    first->fd = open(first->path, O_RDWR | O_APPEND | O_CLOEXEC);
    return first->fd >= 0 || q_set_error_errno(error, errno, "cannot open '%s'", first->path);
}

char *
first_transfer_replay(FirstTransfer *first, int fd, GError **error)
{
    g_autoptr(GChecksum) checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_autofree uint8_t *piece = g_malloc(PIECE_BYTES);

    for (off_t done = 0; done < first->saved_bytes;) {
        ssize_t length = pread(first->fd, piece, PIECE_BYTES, first->header_bytes + done);

        if (length <= 0) {
            q_set_error_errno(error, length < 0 ? errno : EIO, "cannot read '%s'", first->path);
            return NULL;
        }
        if (!q_write_all(fd, piece, (size_t)length)) {
            q_set_error(error, Q_ERROR_IO, "the storage has rejected the saved stream '%s'",
                        first->path);
            return NULL;
        }
        g_checksum_update(checksum, piece, length);
        done += length;
    }
    return g_strdup(first->saved_bytes > 0 ? g_checksum_get_string(checksum) : "");
}

/* The file never takes more space than it leaves free. */
static bool
has_room(FirstTransfer *first, size_t length)
{
    return !q_space_is_due(&first->unchecked_bytes, length)
           || q_space_check_fd(first->fd, (uint64_t)first->saved_bytes + 2 * length, 0, NULL);
}

void
first_transfer_save(FirstTransfer *first, const void *data, size_t length)
{
    if (first->fd < 0) {
        return;
    }
    if (has_room(first, length) && q_write_all(first->fd, data, length)) {
        first->saved_bytes += (off_t)length;
        return;
    }
    q_notice("no space to save the stream in '%s'; if it is interrupted, it restarts", first->path);
    first_transfer_end(first);
}
