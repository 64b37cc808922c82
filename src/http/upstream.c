#include "http/upstream.h"
#include <gio/gunixsocketaddress.h>
#include "http/allocation.h"
#include "http/kept.h"
#include "sys/loop.h"

enum {
    READ_BYTES = 64 * 1024,
    BODY_MAX_BYTES = 64 * 1024 * 1024,
    SILENCE_S = 600, /* a method may take its time */
    CONNECT_TRIES = 200,
    CONNECT_AGAIN_MS = 10,
};

struct HttpUpstream {
    GSocketAddress *address;
    HttpKept *idle;
};

typedef struct {
    HttpUpstream *upstream;
    GIOStream *stream;
    GString *request;
    size_t sent;
    GByteArray *in;
    HttpResponse *response; /* NULL until its head has arrived */
    GSource *waiting;
    guint timer;
    int tries;
    HttpUpstreamDone done;
    gpointer data;
} Exchange;

/* ------------------------------------------------------------------ connections */

HttpUpstream *
http_upstream_new(const char *socket_path)
{
    HttpUpstream *upstream = g_new0(HttpUpstream, 1);

    upstream->address = g_unix_socket_address_new(socket_path);
    upstream->idle = http_kept_new();
    return upstream;
}

void
http_upstream_free(HttpUpstream *upstream)
{
    http_kept_free(upstream->idle);
    g_object_unref(upstream->address);
    g_free(upstream);
}

/* A kept connection that apid has not ended meanwhile. */
static GIOStream *
take_idle(HttpUpstream *upstream)
{
    GIOStream *stream;

    while ((stream = http_kept_take(upstream->idle, "apid")) != NULL) {
        GSocket *socket = g_socket_connection_get_socket(G_SOCKET_CONNECTION(stream));
        if (g_socket_condition_check(socket, G_IO_IN | G_IO_HUP | G_IO_ERR) == 0) {
            break;
        }
        g_object_unref(stream);
    }
    return stream;
}

static GIOStream *
connect_new(HttpUpstream *upstream, GError **error)
{
    g_autoptr(GSocket) socket =
        g_socket_new(G_SOCKET_FAMILY_UNIX, G_SOCKET_TYPE_STREAM, G_SOCKET_PROTOCOL_DEFAULT, error);

    if (socket == NULL) {
        return NULL;
    }
    g_socket_set_blocking(socket, FALSE); /* a Unix socket connects at once, or says why not */
    return g_socket_connect(socket, upstream->address, NULL, error)
               ? G_IO_STREAM(g_socket_connection_factory_create_connection(socket))
               : NULL;
}

GIOStream *
http_upstream_connect(HttpUpstream *upstream)
{
    return connect_new(upstream, NULL);
}

/* ------------------------------------------------------------------ an exchange */

/* Tells the answer and forgets the exchange. */
static void
finish(Exchange *exchange, HttpUpstreamAnswer *answer)
{
    q_source_clear(&exchange->waiting);
    g_clear_handle_id(&exchange->timer, g_source_remove);
    exchange->done(answer, exchange->data);
    g_clear_object(&exchange->stream);
    g_clear_pointer(&exchange->in, g_byte_array_unref);
    http_response_free(exchange->response);
    g_string_free(exchange->request, TRUE);
    g_free(exchange);
}

static void
fail(Exchange *exchange, const char *why)
{
    HttpUpstreamAnswer answer = { .why = why };

    if (exchange->stream != NULL) {
        g_io_stream_close(exchange->stream, NULL, NULL);
    }
    finish(exchange, &answer);
}

static void
deliver(Exchange *exchange)
{
    HttpResponse *response = exchange->response;
    HttpUpstreamAnswer answer = { .response = response };

    if (response->body_length < 0) {
        answer.stream = g_steal_pointer(&exchange->stream);
        answer.said = g_steal_pointer(&exchange->in);
    } else {
        g_byte_array_remove_range(exchange->in, 0, (guint)response->head_length);
        response->body = g_byte_array_free_to_bytes(g_steal_pointer(&exchange->in));
        if (!response->close) {
            http_kept_put(exchange->upstream->idle, "apid", g_steal_pointer(&exchange->stream));
        }
    }
    finish(exchange, &answer);
}

static gboolean
on_readable(GObject *source, gpointer data)
{
    static guint8 buffer[READ_BYTES];
    Exchange *exchange = data;
    g_autoptr(GError) error = NULL;
    gssize got = g_pollable_input_stream_read_nonblocking(G_POLLABLE_INPUT_STREAM(source), buffer,
                                                          sizeof buffer, NULL, &error);

    if (got < 0 && g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK)) {
        return G_SOURCE_CONTINUE;
    }
    if (got <= 0) {
        fail(exchange, "the connection was closed");
        return G_SOURCE_REMOVE;
    }
    g_byte_array_append(exchange->in, buffer, (guint)got);
    if (exchange->response == NULL
        && !http_response_parse(exchange->in->data, exchange->in->len, BODY_MAX_BYTES,
                                &exchange->response, NULL)) {
        fail(exchange, "invalid response");
        return G_SOURCE_REMOVE;
    }
    const HttpResponse *response = exchange->response;
    if (response == NULL
        || (int64_t)(exchange->in->len - response->head_length) < response->body_length) {
        return G_SOURCE_CONTINUE;
    }
    deliver(exchange);
    return G_SOURCE_REMOVE;
}

static void
wait_for(Exchange *exchange, GSource *ready, GPollableSourceFunc on_ready)
{
    q_source_clear(&exchange->waiting);
    exchange->waiting = ready;
    g_source_set_callback(ready, G_SOURCE_FUNC(on_ready), exchange, NULL);
    g_source_attach(ready, NULL);
}

static gboolean
on_writable(GObject *source, gpointer data)
{
    Exchange *exchange = data;
    GPollableOutputStream *out =
        G_POLLABLE_OUTPUT_STREAM(g_io_stream_get_output_stream(exchange->stream));

    while (exchange->sent < exchange->request->len) {
        g_autoptr(GError) error = NULL;
        gssize sent = g_pollable_output_stream_write_nonblocking(
            out, exchange->request->str + exchange->sent, exchange->request->len - exchange->sent,
            NULL, &error);
        if (sent < 0 && g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK)) {
            wait_for(exchange, g_pollable_output_stream_create_source(out, NULL), on_writable);
            return G_SOURCE_REMOVE;
        }
        if (sent < 0) {
            fail(exchange, error->message);
            return G_SOURCE_REMOVE;
        }
        exchange->sent += (size_t)sent;
    }
    GPollableInputStream *in =
        G_POLLABLE_INPUT_STREAM(g_io_stream_get_input_stream(exchange->stream));
    wait_for(exchange, g_pollable_input_stream_create_source(in, NULL), on_readable);
    return G_SOURCE_REMOVE;
}

static gboolean
on_silence(gpointer data)
{
    Exchange *exchange = data;

    exchange->timer = 0;
    fail(exchange, "it took too long");
    return G_SOURCE_REMOVE;
}

/* A queue that is full right now, or a daemon that is just being started again, is worth a moment.
 */
static gboolean
on_connect(gpointer data)
{
    Exchange *exchange = data;
    g_autoptr(GError) error = NULL;

    exchange->timer = 0;
    exchange->stream = take_idle(exchange->upstream);
    if (exchange->stream == NULL) {
        exchange->stream = connect_new(exchange->upstream, &error);
    }
    if (exchange->stream != NULL) {
        bool allocates = http_request_allocates(exchange->request->str);

        exchange->timer = g_timeout_add_seconds(allocates ? HTTP_ALLOCATION_SILENCE_S : SILENCE_S,
                                                on_silence, exchange);
        on_writable(NULL, exchange);
    } else if (++exchange->tries < CONNECT_TRIES) {
        exchange->timer = g_timeout_add(CONNECT_AGAIN_MS, on_connect, exchange);
    } else {
        fail(exchange, error->message);
    }
    return G_SOURCE_REMOVE;
}

void
http_upstream_send(HttpUpstream *upstream, GString *request, HttpUpstreamDone done, gpointer data)
{
    Exchange *exchange = g_new0(Exchange, 1);

    exchange->upstream = upstream;
    exchange->request = request;
    exchange->in = g_byte_array_new();
    exchange->done = done;
    exchange->data = data;
    on_connect(exchange);
}
