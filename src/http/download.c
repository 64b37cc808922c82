#include "http/download.h"
#include <string.h>
#include "http/reply.h"
#include "sys/clock.h"
#include "sys/http_response.h"

constexpr guint STALL_S = 600;

static bool
put(HttpDownload *download, const void *bytes, size_t length, GError **error)
{
    g_autoptr(GError) cause = nullptr;

    return g_output_stream_write_all(g_io_stream_get_output_stream(download->stream), bytes, length,
                                     nullptr, nullptr, &cause)
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot send to the client: %s",
                           cause->message);
}

/* Source: RFC 6266. Clients that ignore filename* get the name in ASCII. */
bool
http_download_begin(gpointer data, const char *name, int64_t size_bytes, GError **error)
{
    HttpDownload *download = data;
    g_autofree char *escaped = g_uri_escape_string(name, nullptr, FALSE);
    g_autofree char *plain =
        g_strcanon(g_strdup(name), G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-+ ", '_');
    g_autofree char *lines = g_strdup_printf(
        HTTP_RESPONSE_RELAY_LINE "%sContent-Disposition: attachment; filename=\"%s\"; "
                                 "filename*=UTF-8''%s\r\n",
        size_bytes < 0 ? "Transfer-Encoding: chunked\r\n" : "", plain, escaped);
    g_autoptr(GString) head = g_string_new(nullptr);

    download->has_begun = true;
    download->is_chunked = size_bytes < 0;
    g_socket_set_timeout(g_socket_connection_get_socket(G_SOCKET_CONNECTION(download->stream)),
                         STALL_S);
    http_reply_put(head,
                   &(HttpReply){ .status = 200,
                                 .phrase = "OK",
                                 .type = "application/octet-stream",
                                 .goes_on = download->is_chunked,
                                 .length = (size_t)size_bytes,
                                 .close = true,
                                 .cache = "no-store",
                                 .extra = lines },
                   q_clock_wall_s());
    return put(download, head->str, head->len, error);
}

bool
http_download_write(gpointer data, const void *bytes, size_t length, GError **error)
{
    HttpDownload *download = data;

    if (!download->is_chunked) {
        return put(download, bytes, length, error);
    }
    g_autoptr(GString) chunk = g_string_new(nullptr);
    g_string_printf(chunk, "%zx\r\n", length);
    g_string_append_len(chunk, bytes, (gssize)length);
    g_string_append(chunk, "\r\n");
    return length == 0 || put(download, chunk->str, chunk->len, error);
}

void
http_download_end(HttpDownload *download, bool is_complete)
{
    static const char last_chunk[] = "0\r\n\r\n";

    if (is_complete && download->is_chunked) {
        put(download, last_chunk, strlen(last_chunk), nullptr);
    }
    g_io_stream_close(download->stream, nullptr, nullptr);
}
