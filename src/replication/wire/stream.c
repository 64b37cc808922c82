#include "replication/wire/stream.h"
#include <gio/gunixinputstream.h>
#include <poll.h>
#include <string.h>
#include "base/error_json.h"
#include "base/numbers.h"
#include "cluster/peer_stream.h"
#include "sys/clock.h"

enum {
    HEAD_BYTES = 24,
    SLICE_MS = 100,
    DRAIN_MS = 30000,
    RECORD_BYTES = 16 * 1024,
    KEEP_ALIVE_MS = 60000
};

struct ReplicationStream {
    GIOStream *whole;
    GInputStream *input;
    GOutputStream *output;
    uint64_t (*weigh)(uint64_t bytes, gpointer data);
    gpointer weigh_data;
    GCancellable *cancel; /* or NULL */
    gulong hang_up;       /* what its end does */
    uint64_t sent_bytes;
    int64_t sent_ms;
    uint64_t limit_bytes_s, limited_bytes;
    const _Atomic uint64_t *followed_bytes_s; /* (nullable) */
    int64_t limited_since_ms;
    ReplicationSink sink; /* of a diverted stream */
    bool asks_repeat;
};

void
replication_message_clear(ReplicationMessage *message)
{
    g_clear_pointer(&message->payload, g_bytes_unref);
}

ReplicationStream *
replication_stream_of(GIOStream *whole)
{
    ReplicationStream *stream = g_new0(ReplicationStream, 1);

    stream->whole = whole;
    stream->input = g_io_stream_get_input_stream(whole);
    stream->output = g_io_stream_get_output_stream(whole);
    stream->sent_ms = q_clock_mono_ms();
    return stream;
}

ReplicationStream *
replication_stream_divert(ReplicationStream *stream, ReplicationSink sink)
{
    ReplicationStream *diverted = replication_stream_of(g_object_ref(stream->whole));

    diverted->sink = sink;
    g_set_object(&diverted->cancel, stream->cancel);
    replication_stream_limit(diverted, stream->limit_bytes_s);
    diverted->followed_bytes_s = stream->followed_bytes_s;
    replication_stream_limit(stream, 0);
    return diverted;
}

void
replication_stream_begin_read(ReplicationStream *stream, uint32_t volume, uint64_t offset,
                              uint64_t end)
{
    if (stream->sink.begin_read != NULL) {
        stream->sink.begin_read(volume, offset, end, stream->sink.data);
    }
}

void
replication_stream_free(ReplicationStream *stream)
{
    if (stream != NULL) {
        g_cancellable_disconnect(stream->cancel, stream->hang_up);
        /* Who was cancelled does not wait for a good-bye either. */
        if (stream->sink.send == NULL) {
            g_io_stream_close(stream->whole, stream->cancel, NULL);
        }
        g_object_unref(stream->whole);
        g_clear_object(&stream->cancel);
        g_free(stream);
    }
}

static void
restart_limit(ReplicationStream *stream, uint64_t bytes_s)
{
    stream->limit_bytes_s = bytes_s;
    stream->limited_bytes = 0;
    stream->limited_since_ms = q_clock_mono_ms();
}

void
replication_stream_limit(ReplicationStream *stream, uint64_t bytes_s)
{
    stream->followed_bytes_s = NULL;
    restart_limit(stream, bytes_s);
}

void
replication_stream_follow_limit(ReplicationStream *stream, const _Atomic uint64_t *bytes_s)
{
    stream->followed_bytes_s = bytes_s;
}

static bool
limit_has_changed(const ReplicationStream *stream)
{
    return stream->followed_bytes_s != NULL && *stream->followed_bytes_s != stream->limit_bytes_s;
}

void
replication_stream_weigh_by(ReplicationStream *stream,
                            uint64_t (*weigh)(uint64_t bytes, gpointer data), gpointer data)
{
    stream->weigh = weigh;
    stream->weigh_data = data;
}

/* (transfer full) (nullable): under TLS, if there is that */
static GSocket *
socket_of(GIOStream *whole)
{
    g_autoptr(GIOStream) base = NULL;

    if (peer_stream_socket(whole) != NULL) {
        return g_object_ref(peer_stream_socket(whole));
    }
    if (G_IS_TLS_CONNECTION(whole)) {
        g_object_get(whole, "base-io-stream", &base, NULL);
        whole = base;
    }
    return G_IS_SOCKET_CONNECTION(whole)
               ? g_object_ref(g_socket_connection_get_socket(G_SOCKET_CONNECTION(whole)))
               : NULL;
}

static void
hang_up(GCancellable *cancel, gpointer socket)
{
    g_socket_shutdown(socket, TRUE, TRUE, NULL);
}

void
replication_stream_cancel_by(ReplicationStream *stream, GCancellable *cancel)
{
    GSocket *socket = cancel != NULL ? socket_of(stream->whole) : NULL;

    g_cancellable_disconnect(stream->cancel, stream->hang_up);
    g_set_object(&stream->cancel, cancel);
    stream->hang_up =
        socket != NULL ? g_cancellable_connect(cancel, G_CALLBACK(hang_up), socket, g_object_unref)
                       : 0;
}

uint64_t
replication_stream_sent(const ReplicationStream *stream)
{
    return stream->sent_bytes;
}

/* Sleeps until what was sent fits the limit again. */
static void
keep_limit(ReplicationStream *stream, uint64_t bytes)
{
    stream->sent_bytes += bytes;
    stream->sent_ms = q_clock_mono_ms();
    if (limit_has_changed(stream)) {
        restart_limit(stream, *stream->followed_bytes_s);
    }
    if (stream->limit_bytes_s == 0) {
        return;
    }
    stream->limited_bytes +=
        stream->weigh != NULL ? stream->weigh(bytes, stream->weigh_data) : bytes;
    int64_t due_ms = (int64_t)(stream->limited_bytes * 1000 / stream->limit_bytes_s);
    int64_t gone_ms = q_clock_mono_ms() - stream->limited_since_ms;
    if (due_ms > gone_ms) {
        while (due_ms > gone_ms && !limit_has_changed(stream)
               && !g_cancellable_is_cancelled(stream->cancel)) {
            g_usleep((gulong)MIN(due_ms - gone_ms, SLICE_MS / 2) * 1000);
            gone_ms = q_clock_mono_ms() - stream->limited_since_ms;
        }
    } else if (gone_ms - due_ms > SLICE_MS) {
        restart_limit(stream, stream->limit_bytes_s); /* what was not used is gone */
    }
}

/* ------------------------------------------------------------------ out */

static void
put(guint8 *to, uint64_t value, int bytes)
{
    for (int i = 0; i < bytes; i++) {
        to[i] = (guint8)(value >> 8 * (bytes - 1 - i));
    }
}

/* Who is silent may have died, and is not waited for a second time; who has closed is there. */
static QError
code_of(const GError *cause)
{
    return g_error_matches(cause, G_IO_ERROR, G_IO_ERROR_TIMED_OUT) ? Q_ERROR_TIMEOUT
                                                                    : Q_ERROR_UNREACHABLE;
}

/* The other side may have said why before it closed. */
static void
prefer_complaint(ReplicationStream *stream, GError **error)
{
    g_autoptr(GError) said = NULL;
    g_autoptr(GBytes) none = replication_answer(stream, REPLICATION_OK, &said);

    if (said != NULL && said->code != Q_ERROR_UNREACHABLE && said->code != Q_ERROR_TIMEOUT) {
        g_clear_error(error);
        g_propagate_error(error, g_steal_pointer(&said));
    }
}

static bool
send_diverted(ReplicationStream *stream, const ReplicationMessage *head, const void *payload,
              GError **error)
{
    if (!stream->sink.send(head, payload, stream->sink.data)) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "the connection to the other node has ended");
        prefer_complaint(stream, error);
        return false;
    }
    keep_limit(stream, HEAD_BYTES + (payload != NULL ? head->length : 0));
    return true;
}

bool
replication_send(ReplicationStream *stream, ReplicationKind kind, uint32_t volume, uint64_t offset,
                 uint64_t length, const void *payload, GError **error)
{
    guint8 head[RECORD_BYTES]; /* a small payload shares its TLS record */
    size_t joined = payload != NULL && length <= sizeof head - HEAD_BYTES ? length : 0;
    g_autoptr(GError) cause = NULL;

    if (stream->sink.send != NULL) {
        return send_diverted(stream, &(ReplicationMessage){ kind, volume, offset, length }, payload,
                             error);
    }
    put(head, kind, 4);
    put(head + 4, volume, 4);
    put(head + 8, offset, 8);
    put(head + 16, length, 8);
    if (joined > 0) {
        memcpy(head + HEAD_BYTES, payload, joined);
    }
    if (!g_output_stream_write_all(stream->output, head, HEAD_BYTES + joined, NULL, stream->cancel,
                                   &cause)
        || (payload != NULL && length > joined
            && !g_output_stream_write_all(stream->output, payload, length, NULL, stream->cancel,
                                          &cause))) {
        q_wrap_error(error, cause, code_of(cause), "the other node has closed the connection: %s",
                     cause->message);
        bool of_source =
            kind < REPLICATION_OK || kind == REPLICATION_SNAPSHOT || kind == REPLICATION_TWIN;
        if (of_source && error != NULL && code_of(cause) != Q_ERROR_TIMEOUT) {
            prefer_complaint(stream, error);
        }
        return false;
    }
    keep_limit(stream, HEAD_BYTES + (payload != NULL ? length : 0));
    return true;
}

bool
replication_send_json(ReplicationStream *stream, ReplicationKind kind, JsonObject *object,
                      GError **error)
{
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);

    return replication_send(stream, kind, 0, 0, strlen(text), text, error);
}

bool
replication_keep_alive(ReplicationStream *stream, uint32_t volume, GError **error)
{
    return q_clock_mono_ms() - stream->sent_ms < KEEP_ALIVE_MS
           || replication_send(stream, REPLICATION_ZERO, volume, 0, 0, NULL, error);
}

/* ------------------------------------------------------------------ in */

bool
replication_stream_wait(ReplicationStream *stream, int timeout_ms)
{
    GSocket *socket = peer_stream_socket(stream->whole);
    int fd = socket != NULL ? g_socket_get_fd(socket)
                            : g_unix_input_stream_get_fd(G_UNIX_INPUT_STREAM(stream->input));

    return peer_stream_has_input(stream->whole)
           || poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, timeout_ms) > 0;
}

static bool
read_all(ReplicationStream *stream, void *buffer, gsize length, GError **error)
{
    g_autoptr(GError) cause = NULL;
    gsize got = 0;

    if (g_input_stream_read_all(stream->input, buffer, length, &got, stream->cancel, &cause)
        && got == length) {
        return true;
    }
    return q_wrap_error(error, cause, code_of(cause),
                        "the stream from the other node has ended%s%s", cause != NULL ? ": " : "",
                        cause != NULL ? cause->message : "");
}

static bool
has_payload(ReplicationKind kind)
{
    return kind != REPLICATION_ZERO && kind != REPLICATION_HASH && kind != REPLICATION_WAIT
           && kind != REPLICATION_ACKNOWLEDGE;
}

bool
replication_receive(ReplicationStream *stream, ReplicationMessage *message, GError **error)
{
    guint8 head[HEAD_BYTES];

    if (!read_all(stream, head, HEAD_BYTES, error)) {
        return false;
    }
    *message = (ReplicationMessage){ .kind = (ReplicationKind)q_big_endian(head, 4),
                                     .volume = (uint32_t)q_big_endian(head + 4, 4),
                                     .offset = q_big_endian(head + 8, 8),
                                     .length = q_big_endian(head + 16, 8) };
    if (message->kind < REPLICATION_BEGIN || message->kind > REPLICATION_TWIN
        || (has_payload(message->kind) && message->length > REPLICATION_PAYLOAD_MAX)) {
        return q_set_error(error, Q_ERROR_INVALID, "unexpected message from the other node");
    }
    if (!has_payload(message->kind)) {
        return true;
    }
    g_autofree guint8 *payload = g_malloc(message->length + 1);
    if (!read_all(stream, payload, message->length, error)) {
        return false;
    }
    payload[message->length] = '\0';
    message->payload = g_bytes_new_take(g_steal_pointer(&payload), message->length);
    return true;
}

JsonObject *
replication_payload_json(const ReplicationMessage *message, GError **error)
{
    gsize length = 0;
    const char *text = message->payload != NULL ? g_bytes_get_data(message->payload, &length) : "";

    return q_json_parse_object(text, (gssize)length, error);
}

static bool
take_complaint(ReplicationStream *stream, const ReplicationMessage *message, GError **error)
{
    g_autoptr(JsonObject) object = replication_payload_json(message, NULL);

    stream->asks_repeat = object != NULL && q_json_bool(object, "repeat", false);
    return object != NULL ? q_error_from_json(error, object, "it failed")
                          : q_set_error(error, Q_ERROR_IO, "it failed");
}

bool
replication_stream_asks_repeat(const ReplicationStream *stream)
{
    return stream->asks_repeat;
}

GBytes *
replication_answer(ReplicationStream *stream, ReplicationKind kind, GError **error)
{
    for (;;) {
        g_auto(ReplicationMessage) message = { 0 };

        if (!replication_receive(stream, &message, error)) {
            return NULL;
        }
        if (message.kind == kind) {
            return g_steal_pointer(&message.payload);
        }
        if (message.kind == REPLICATION_FAILED) {
            take_complaint(stream, &message, error);
            return NULL;
        }
        if (message.kind != REPLICATION_WAIT) {
            q_set_error(error, Q_ERROR_INTERNAL,
                        "the other node's response does not match the request");
            return NULL;
        }
    }
}

JsonObject *
replication_answer_json(ReplicationStream *stream, GError **error)
{
    g_autoptr(GBytes) payload = replication_answer(stream, REPLICATION_OK, error);
    gsize length;
    const char *text = payload != NULL ? g_bytes_get_data(payload, &length) : NULL;

    return text != NULL ? q_json_parse_object(text, (gssize)length, error) : NULL;
}

bool
replication_acknowledgement(ReplicationStream *stream, uint64_t *number, JsonObject **answer,
                            GError **error)
{
    g_auto(ReplicationMessage) message = { 0 };

    if (!replication_receive(stream, &message, error)) {
        return false;
    }
    if (message.kind == REPLICATION_FAILED) {
        return take_complaint(stream, &message, error);
    }
    if (message.kind == REPLICATION_OK) {
        *answer = replication_payload_json(&message, error);
        return *answer != NULL;
    }
    *number = message.offset;
    return message.kind == REPLICATION_ACKNOWLEDGE
           || q_set_error(error, Q_ERROR_INVALID, "unexpected message from the other node");
}

void
replication_drain(ReplicationStream *stream)
{
    int64_t end_ms = q_clock_mono_ms() + DRAIN_MS;
    char buffer[64 * 1024];

    while (g_input_stream_read(stream->input, buffer, sizeof buffer, NULL, NULL) > 0
           && q_clock_mono_ms() < end_ms) {
    }
}
