#include <string.h>
#include "http/reply.h"
#include "http/server_priv.h"
#include "sys/clock.h"
#include "sys/loop.h"

/* One connection: reads a request, has it answered, writes the answer, reads the next. */

enum {
    READ_BYTES = 16 * 1024,
    PIECE_BYTES = 16 * 1024, /* a record of TLS */
    HEAD_BYTES = 1024,
    LARGE_BYTES = 32 * 1024,
    LARGE_MAX = 128,
    LINGER_S = 2, /* for a refused request to arrive: a reset would take our answer with it */
};

/* What a connection that was taken out of the server still counts for. */
typedef struct {
    HttpServer *server;
    char *peer;
} Place;

static void read_more(HttpConnection *connection);

/* ------------------------------------------------------------------ life */

void
http_connection_count(HttpServer *server, const char *peer, int change)
{
    int of_peer = GPOINTER_TO_INT(g_hash_table_lookup(server->by_address, peer)) + change;

    server->connections = (guint)((int)server->connections + change);
    if (of_peer <= 0) {
        g_hash_table_remove(server->by_address, peer);
    } else {
        g_hash_table_insert(server->by_address, g_strdup(peer), GINT_TO_POINTER(of_peer));
    }
}

void
http_connection_leave_idle(HttpConnection *connection)
{
    if (connection->idle != NULL) {
        g_queue_delete_link(&connection->server->idle, connection->idle);
        connection->idle = NULL;
        connection->server->large -= connection->is_large;
        connection->is_large = false;
    }
}

void
http_connection_enter_idle(HttpConnection *connection)
{
    http_connection_leave_idle(connection);
    g_queue_push_tail(&connection->server->idle, connection);
    connection->idle = g_queue_peek_tail_link(&connection->server->idle);
}

static void
connection_free(HttpConnection *connection)
{
    http_connection_leave_idle(connection);
    g_clear_handle_id(&connection->timer, g_source_remove);
    q_source_clear(&connection->waiting);
    g_object_unref(connection->stream);
    g_object_unref(connection->raw);
    g_clear_pointer(&connection->input, g_byte_array_unref);
    if (connection->output != NULL) {
        g_string_free(connection->output, TRUE);
    }
    g_clear_pointer(&connection->tail, g_bytes_unref);
    g_free(connection->peer);
    g_free(connection);
}

void
http_connection_end(HttpConnection *connection)
{
    http_connection_count(connection->server, connection->peer, -1);
    g_io_stream_close_async(connection->stream, G_PRIORITY_DEFAULT, NULL, NULL, NULL);
    connection_free(connection);
}

/* Whatever the connection waits for ends with an error, and whoever waits ends the connection. */
static gboolean
on_turn_timeout(gpointer data)
{
    HttpConnection *connection = data;

    connection->timer = 0;
    g_socket_shutdown(g_socket_connection_get_socket(connection->raw), TRUE, TRUE, NULL);
    return G_SOURCE_REMOVE;
}

void
http_connection_turn(HttpConnection *connection, guint seconds)
{
    g_clear_handle_id(&connection->timer, g_source_remove);
    connection->timer = g_timeout_add_seconds(seconds, on_turn_timeout, connection);
}

/* ------------------------------------------------------------------ bytes */

typedef gboolean (*OnReady)(GObject *stream, gpointer connection);

static void
wait_for(HttpConnection *connection, GSource *ready, OnReady on_ready)
{
    q_source_clear(&connection->waiting);
    connection->waiting = ready;
    g_source_set_callback(ready, G_SOURCE_FUNC(on_ready), connection, NULL);
    g_source_attach(ready, NULL);
}

static void
wait_readable(HttpConnection *connection, OnReady on_ready)
{
    GInputStream *in = g_io_stream_get_input_stream(connection->stream);

    wait_for(connection, g_pollable_input_stream_create_source(G_POLLABLE_INPUT_STREAM(in), NULL),
             on_ready);
}

/* Into one buffer for all, so that a silent connection holds none. Returns: 0 at the end or after
 * an error, -1 if there is nothing yet. */
static gssize
read_some(HttpConnection *connection, const char **bytes)
{
    static char buffer[READ_BYTES];
    GInputStream *in = g_io_stream_get_input_stream(connection->stream);
    g_autoptr(GError) error = NULL;
    gssize got = g_pollable_input_stream_read_nonblocking(G_POLLABLE_INPUT_STREAM(in), buffer,
                                                          sizeof buffer, NULL, &error);

    *bytes = buffer;
    if (got < 0) {
        return g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK) ? -1 : 0;
    }
    return got;
}

static gboolean
on_drainable(GObject *stream, gpointer data)
{
    const char *bytes;

    if (read_some(data, &bytes) == 0) {
        http_connection_end(data);
        return G_SOURCE_REMOVE;
    }
    return G_SOURCE_CONTINUE;
}

/* Nothing more is said; what still arrives is thrown away, for a while. */
static void
linger(HttpConnection *connection)
{
    g_socket_shutdown(g_socket_connection_get_socket(connection->raw), FALSE, TRUE, NULL);
    http_connection_turn(connection, LINGER_S);
    wait_readable(connection, on_drainable);
}

static void
answer_is_out(HttpConnection *connection)
{
    g_string_free(g_steal_pointer(&connection->output), TRUE);
    g_clear_pointer(&connection->tail, g_bytes_unref);
    if (connection->unread) {
        linger(connection);
    } else if (connection->close_after) {
        http_connection_end(connection);
    } else {
        http_connection_next(connection);
    }
}

/* The bytes that are next; the same ones again if they did not go out (TLS wants it so). */
static size_t
next_piece(const HttpConnection *connection, const char **piece)
{
    size_t head = connection->output->len, tail = 0;

    if (connection->written < head) {
        *piece = connection->output->str + connection->written;
        return MIN(head - connection->written, PIECE_BYTES);
    }
    if (connection->tail != NULL) {
        const char *bytes = g_bytes_get_data(connection->tail, &tail);
        *piece = bytes + (connection->written - head);
    }
    return MIN(head + tail - connection->written, PIECE_BYTES);
}

static gboolean on_writable(GObject *stream, gpointer data);

static void
write_on(HttpConnection *connection)
{
    GOutputStream *out = g_io_stream_get_output_stream(connection->stream);
    GPollableOutputStream *pollable = G_POLLABLE_OUTPUT_STREAM(out);
    const char *piece = NULL;
    size_t length;

    while ((length = next_piece(connection, &piece)) > 0) {
        g_autoptr(GError) error = NULL;
        gssize sent =
            g_pollable_output_stream_write_nonblocking(pollable, piece, length, NULL, &error);
        if (sent < 0 && g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK)) {
            wait_for(connection, g_pollable_output_stream_create_source(pollable, NULL),
                     on_writable);
            return;
        }
        if (sent < 0) {
            http_connection_end(connection);
            return;
        }
        connection->written += (size_t)sent;
    }
    answer_is_out(connection);
}

static gboolean
on_writable(GObject *stream, gpointer data)
{
    HttpConnection *connection = data;

    q_source_clear(&connection->waiting);
    write_on(connection);
    return G_SOURCE_REMOVE;
}

/* ------------------------------------------------------------------ answers */

/* @body (transfer none) (nullable) */
static void
answer(HttpConnection *connection, HttpReply *reply, GBytes *body)
{
    gsize length = 0;
    const char *bytes = body != NULL ? g_bytes_get_data(body, &length) : NULL;
    GString *out = g_string_sized_new(HEAD_BYTES + (length <= PIECE_BYTES ? length : 0));

    connection->close_after = connection->close_after || reply->status >= 400;
    reply->length = length;
    reply->close = connection->close_after;
    http_reply_put(out, reply, q_clock_wall_s());
    if (length > 0 && length <= PIECE_BYTES) {
        g_string_append_len(out, bytes, (gssize)length);
    } else if (length > 0) {
        connection->tail = g_bytes_ref(body);
    }
    connection->output = out;
    connection->written = 0;
    http_connection_turn(connection, HTTP_TURN_S);
    write_on(connection);
}

static void
refuse(HttpConnection *connection, const GError *error)
{
    HttpAnswer refusal = http_answer_error(HTTP_JSON, error);

    HttpReply reply = { .status = refusal.status,
                        .phrase = refusal.phrase,
                        .type = HTTP_JSON_TYPE };
    g_autoptr(GBytes) body = g_bytes_new(refusal.body, strlen(refusal.body));
    connection->close_after = connection->unread = true;
    answer(connection, &reply, body);
    http_answer_clear(&refusal);
}

/* ------------------------------------------------------------------ requests */

static void
request_free(HttpRequest *request)
{
    http_head_free(request->head);
    g_bytes_unref(request->body);
    g_string_free(request->extra, TRUE);
    g_free(request->cache);
    g_free(request->policy);
    g_free(request);
}

void
http_request_answer_bytes(HttpRequest *request, int status, const char *phrase, const char *type,
                          GBytes *body)
{
    HttpConnection *connection = request->connection;
    HttpReply reply = { .status = status,
                        .phrase = phrase,
                        .type = type,
                        .cache = request->cache,
                        .policy = request->policy,
                        .framed = request->framed,
                        .extra = request->extra->str };

    connection->close_after = connection->close_after || !request->head->keep_alive;
    answer(connection, &reply, body);
    request_free(request);
}

void
http_request_answer(HttpRequest *request, int status, const char *phrase, const char *type,
                    const char *body, size_t length)
{
    g_autoptr(GBytes) bytes = g_bytes_new(body, length);

    http_request_answer_bytes(request, status, phrase, type, bytes);
}

static void
send_continue(HttpConnection *connection)
{
    static const char line[] = "HTTP/1.1 100 Continue\r\n\r\n";

    /* A few bytes into an empty send buffer do not wait. */
    g_output_stream_write_all(g_io_stream_get_output_stream(connection->stream), line,
                              sizeof line - 1, NULL, NULL, NULL);
}

static gboolean
leave(gpointer data)
{
    Place *place = data;

    http_connection_count(place->server, place->peer, -1);
    g_free(place->peer);
    g_free(place);
    return G_SOURCE_REMOVE;
}

/* Whoever drops the stream last may be a thread: that of an upload, or of TLS that says good-bye.
 */
static void
place_free(gpointer place)
{
    g_idle_add_full(G_PRIORITY_DEFAULT, leave, place, NULL);
}

GIOStream *
http_request_take(HttpRequest *request, GByteArray **unread)
{
    HttpConnection *connection = request->connection;
    GIOStream *stream = g_object_ref(connection->stream);
    Place *place = g_new0(Place, 1);

    if (request->head->is_upload && request->head->expects_continue) {
        send_continue(connection);
    }
    place->server = connection->server;
    place->peer = g_steal_pointer(&connection->peer);
    g_object_set_data_full(G_OBJECT(stream), "quorate-place", place, place_free);
    *unread = g_steal_pointer(&connection->input);
    connection_free(connection);
    request_free(request);
    return stream;
}

void
http_request_answer_json(HttpRequest *request, const HttpAnswer *json)
{
    http_request_answer(request, json->status, json->phrase, HTTP_JSON_TYPE, json->body,
                        json->body != NULL ? strlen(json->body) : 0);
}

/* Plain HTTP on the port of HTTPS. */
static void
answer_redirect(HttpRequest *request)
{
    const char *host = http_request_header(request, "Host");
    const char *path = http_request_path(request), *query = http_request_query(request);
    bool get = strcmp(http_request_verb(request), "GET") == 0;

    request->connection->close_after = true;
    if (host != NULL && *host != '\0') {
        g_autofree char *location =
            g_strdup_printf("https://%s%s%s%s", host, path, *query != '\0' ? "?" : "", query);
        http_request_add_header(request, "Location", location);
    }
    http_request_answer(request, get ? 301 : 308, get ? "Moved Permanently" : "Permanent Redirect",
                        NULL, NULL, 0);
}

/* The head at the beginning of the input, and whether its body is there too. */
static bool
take_request(HttpConnection *connection, HttpHead *head, size_t head_length)
{
    GByteArray *input = connection->input;

    size_t body_length = head->is_upload ? 0 : head->body_length;
    if (input->len < head_length + body_length) {
        return false;
    }
    HttpRequest *request = g_new0(HttpRequest, 1);
    request->connection = connection;
    request->head = head;
    request->body = g_bytes_new(input->data + head_length, body_length);
    request->extra = g_string_new(NULL);
    connection->unread = connection->close_after = head->is_upload; /* unless it is taken */
    g_byte_array_remove_range(input, 0, (guint)(head_length + body_length));
    http_connection_leave_idle(connection);
    g_clear_handle_id(&connection->timer, g_source_remove); /* from here on it is our time */
    if (connection->is_plain && !connection->is_unix) {
        answer_redirect(request);
    } else {
        connection->server->handler(request, connection->server->data);
    }
    return true;
}

/* A body is held before anybody knows who asks. Of too many long ones at once that ends which has
 * had the most time to come. */
static void
count_large(HttpConnection *connection)
{
    HttpServer *server = connection->server;

    if (connection->is_large || connection->idle == NULL || connection->is_unix) {
        return;
    }
    connection->is_large = true;
    server->large++;
    for (GList *link = server->idle.head; server->large > LARGE_MAX && link != NULL;) {
        HttpConnection *other = link->data;
        link = link->next;
        if (other->is_large) {
            http_connection_leave_idle(other);
            g_socket_shutdown(g_socket_connection_get_socket(other->raw), TRUE, TRUE, NULL);
        }
    }
}

static void
look_at_input(HttpConnection *connection)
{
    GByteArray *input = connection->input;
    size_t length = http_head_length((const char *)input->data, input->len);
    g_autoptr(GError) error = NULL;

    if (length > HTTP_HEAD_MAX_BYTES || (length == 0 && input->len > HTTP_HEAD_MAX_BYTES)) {
        q_set_error(&error, Q_ERROR_FULL, "request header too long: at most %d bytes",
                    HTTP_HEAD_MAX_BYTES);
        q_error_set_http_status(error, 431);
        refuse(connection, error);
        return;
    }
    if (length == 0) {
        read_more(connection);
        return;
    }
    HttpHead *head = http_head_parse((const char *)input->data, length, &error);
    if (head == NULL) {
        refuse(connection, error);
        return;
    }
    bool waits = head->expects_continue && input->len == length && head->body_length > 0;
    if (!take_request(connection, head, length)) {
        if (head->body_length > LARGE_BYTES) {
            count_large(connection);
        }
        http_head_free(head);
        if (waits) {
            send_continue(connection);
        }
        read_more(connection);
    }
}

static gboolean
on_readable(GObject *stream, gpointer data)
{
    HttpConnection *connection = data;
    const char *bytes;
    gssize got = read_some(connection, &bytes);

    if (got < 0) {
        return G_SOURCE_CONTINUE;
    }
    q_source_clear(&connection->waiting);
    if (got == 0) {
        http_connection_end(connection);
    } else {
        g_byte_array_append(connection->input, (const guint8 *)bytes, (guint)got);
        look_at_input(connection);
    }
    return G_SOURCE_REMOVE;
}

static void
read_more(HttpConnection *connection)
{
    wait_readable(connection, on_readable);
}

void
http_connection_next(HttpConnection *connection)
{
    http_connection_enter_idle(connection);
    http_connection_turn(connection, HTTP_TURN_S);
    if (connection->input->len > 0) {
        look_at_input(connection);
    } else {
        read_more(connection);
    }
}
