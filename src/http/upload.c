#include "http/upload.h"
#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <string.h>
#include <unistd.h>
#include "http/multipart.h"
#include "sys/clock.h"
#include "sys/space.h"

enum {
    PIECE_BYTES = 256 * 1024,
    SILENCE_S = 60,
    FIELDS_S = 60, /* until the file begins: whether it may come is not known before */
    LINGER_MS = 3000,
    LINGER_BYTES = 64 * 1024 * 1024
};

typedef struct {
    HttpUploadTarget target;
    gpointer data;
    JsonObject *fields;
    char *path;
    int fd;
    uint64_t unchecked_bytes; /* see q_space_is_due() */
    gnutls_hash_hd_t hash;    /* NULL: nobody told a checksum */
    unsigned hash_length;
} Upload;

static const struct {
    const char *name;
    gnutls_digest_algorithm_t id;
} hashes[] = {
    { "md5", GNUTLS_DIG_MD5 },       { "sha1", GNUTLS_DIG_SHA1 },
    { "sha224", GNUTLS_DIG_SHA224 }, { "sha256", GNUTLS_DIG_SHA256 },
    { "sha384", GNUTLS_DIG_SHA384 }, { "sha512", GNUTLS_DIG_SHA512 },
};

static bool
on_field(const char *name, const char *value, gpointer data, GError **error)
{
    Upload *upload = data;

    if (strcmp(name, "tmpfilename") == 0) {
        return q_error_blame(error, name, "only the server may set this");
    }
    if (upload->path != NULL) {
        return q_error_blame(error, name, "must come before the file");
    }
    json_object_set_string_member(upload->fields, name, value);
    return true;
}

static bool
begin_hash(Upload *upload, GError **error)
{
    const char *name = q_json_string(upload->fields, "checksum-algorithm", NULL);

    if (name == NULL || q_json_string(upload->fields, "checksum", NULL) == NULL) {
        return true; /* one without the other is refused with the other parameters */
    }
    for (size_t i = 0; i < G_N_ELEMENTS(hashes); i++) {
        if (strcmp(hashes[i].name, name) == 0
            && gnutls_hash_init(&upload->hash, hashes[i].id) == 0) {
            upload->hash_length = gnutls_hash_get_len(hashes[i].id);
            return true;
        }
    }
    return q_error_blame(error, "checksum-algorithm", "unknown field '%s'", name);
}

static bool
on_file(const char *name, const char *file_name, gpointer data, GError **error)
{
    Upload *upload = data;

    if (upload->path != NULL) {
        return q_error_blame(error, name, "one file at a time");
    }
    if (!json_object_has_member(upload->fields, "filename")) {
        json_object_set_string_member(upload->fields, "filename", file_name);
    }
    upload->path = upload->target(upload->fields, upload->data, error);
    if (upload->path == NULL || !begin_hash(upload, error)) {
        return false;
    }
    upload->fd = open(upload->path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC | O_NOFOLLOW, 0600);
    return upload->fd >= 0 || q_set_error_errno(error, errno, "cannot write to %s", upload->path);
}

static bool
on_bytes(const char *bytes, size_t length, gpointer data, GError **error)
{
    Upload *upload = data;

    if (q_space_is_due(&upload->unchecked_bytes, length)
        && !q_space_check_fd(upload->fd, length, 0, error)) {
        return false;
    }
    if (upload->hash != NULL) {
        gnutls_hash(upload->hash, bytes, length);
    }
    while (length > 0) {
        ssize_t written = write(upload->fd, bytes, length);
        if (written < 0 && errno != EINTR) {
            return q_set_error_errno(error, errno, "writing the upload");
        }
        bytes += MAX(written, 0);
        length -= (size_t)MAX(written, 0);
    }
    return true;
}

static bool
hash_is_good(Upload *upload, GError **error)
{
    guint8 digest[64];
    char text[2 * sizeof digest + 1] = "";
    const char *told = q_json_string(upload->fields, "checksum", "");

    if (upload->hash == NULL) {
        return true;
    }
    gnutls_hash_output(upload->hash, digest);
    for (unsigned i = 0; i < upload->hash_length; i++) {
        g_snprintf(text + 2 * i, 3, "%02x", digest[i]);
    }
    return g_ascii_strcasecmp(text, told) == 0
           || q_error_blame(error, "checksum",
                            "the file has %s: it was damaged in transit, or is a different file",
                            text);
}

static GSocket *
socket_of(GIOStream *stream)
{
    return g_socket_connection_get_socket(G_SOCKET_CONNECTION(stream));
}

static bool
read_body(GIOStream *stream, GByteArray *unread, HttpMultipart *multipart, size_t length,
          const Upload *upload, GError **error)
{
    g_autofree char *buffer = g_malloc(PIECE_BYTES);
    int64_t begins_by_ms = q_clock_mono_ms() + FIELDS_S * 1000;
    size_t got = MIN(unread->len, length);

    if (!http_multipart_feed(multipart, (const char *)unread->data, got, error)) {
        return false;
    }
    while (length -= got, length > 0) {
        g_autoptr(GError) cause = NULL;
        gssize come = g_input_stream_read(g_io_stream_get_input_stream(stream), buffer,
                                          MIN(length, PIECE_BYTES), NULL, &cause);
        if (come <= 0) {
            return q_wrap_error(error, cause, Q_ERROR_IO, "the upload was interrupted: %s",
                                cause != NULL ? cause->message : "the client has disconnected");
        }
        got = (size_t)come;
        if (!http_multipart_feed(multipart, buffer, got, error)) {
            return false;
        }
        if (upload->path == NULL && q_clock_mono_ms() > begins_by_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "no file data arrived within %d s",
                               FIELDS_S);
        }
    }
    return http_multipart_is_complete(multipart)
           || q_set_error(error, Q_ERROR_INVALID, "bad request: the upload is truncated");
}

bool
http_upload_receive(GIOStream *stream, GByteArray *unread, const char *content_type, size_t length,
                    HttpUploadTarget target, gpointer data, JsonObject *fields, char **path,
                    GError **error)
{
    static const HttpMultipartSink sink = { on_field, on_file, on_bytes };
    Upload upload = { .target = target, .data = data, .fields = fields, .fd = -1 };
    g_autoptr(HttpMultipart) multipart = http_multipart_new(content_type, &sink, &upload, error);

    g_socket_set_blocking(socket_of(stream), TRUE);
    g_socket_set_timeout(socket_of(stream), SILENCE_S);
    bool ok = multipart != NULL && read_body(stream, unread, multipart, length, &upload, error)
              && hash_is_good(&upload, error);
    if (ok && upload.path == NULL) {
        ok = q_error_blame(error, "filename", "the file is missing");
    }
    if (upload.hash != NULL) {
        gnutls_hash_deinit(upload.hash, NULL);
    }
    if (upload.fd >= 0) {
        close(upload.fd);
    }
    if (!ok && upload.path != NULL) {
        unlink(upload.path);
    }
    *path = ok ? upload.path : NULL;
    if (!ok) {
        g_free(upload.path);
    }
    return ok;
}

/* To a client that is still sending, an end at once would be a reset, and our words lost. */
void
http_upload_answer(GIOStream *stream, const char *text, size_t length)
{
    g_autofree char *buffer = g_malloc(PIECE_BYTES);
    int64_t end_ms = q_clock_mono_ms() + LINGER_MS;
    gssize got = 1;

    g_output_stream_write_all(g_io_stream_get_output_stream(stream), text, length, NULL, NULL,
                              NULL);
    g_socket_shutdown(socket_of(stream), FALSE, TRUE, NULL);
    g_socket_set_timeout(socket_of(stream), LINGER_MS / 1000);
    for (size_t drained = 0; got > 0 && drained < LINGER_BYTES && q_clock_mono_ms() < end_ms;
         drained += (size_t)got) {
        got = g_input_stream_read(g_io_stream_get_input_stream(stream), buffer, PIECE_BYTES, NULL,
                                  NULL);
    }
    g_io_stream_close(stream, NULL, NULL);
}
