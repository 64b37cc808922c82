#include "http/events.h"
#include <string.h>
#include "access/sessions.h"
#include "http/reply.h"
#include "sys/clock.h"
#include "sys/loop.h"

enum {
    COMMENT_S = 5,
    STUCK_MAX = 6,       /* comments that found the client still not taking */
    LIFE_COMMENTS = 120, /* 10 minutes */
};

/* One client, in the main loop. */
typedef struct {
    ApiStream *stream;
    char *session; /* (nullable) */
    GIOStream *io;
    char *out; /* being written; NULL: nothing */
    size_t length, sent;
    GSource *waiting;
    guint timer;
    int comments, stuck;
    gint woken; /* an idle callback is on its way */
    gatomicrefcount references;
    bool ended;
} Events;

static void send_next(Events *events);

static void
events_unref(gpointer data)
{
    Events *events = data;

    if (g_atomic_ref_count_dec(&events->references)) {
        api_stream_unref(events->stream);
        g_free(events->session);
        g_free(events->out);
        g_free(events);
    }
}

static void
events_end(Events *events)
{
    if (events->ended) {
        return;
    }
    events->ended = true;
    api_stream_close(events->stream);
    g_clear_handle_id(&events->timer, g_source_remove);
    q_source_clear(&events->waiting);
    g_io_stream_close(events->io, NULL, NULL);
    g_clear_object(&events->io);
    events_unref(events);
}

static gboolean
on_writable(GObject *stream, gpointer data)
{
    Events *events = data;

    q_source_clear(&events->waiting);
    send_next(events);
    return G_SOURCE_REMOVE;
}

/* Returns: whether all is out */
static bool
flush(Events *events)
{
    GPollableOutputStream *out =
        G_POLLABLE_OUTPUT_STREAM(g_io_stream_get_output_stream(events->io));

    while (events->out != NULL && events->sent < events->length) {
        g_autoptr(GError) error = NULL;
        gssize sent = g_pollable_output_stream_write_nonblocking(
            out, events->out + events->sent, events->length - events->sent, NULL, &error);
        if (sent < 0 && g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK)) {
            events->waiting = g_pollable_output_stream_create_source(out, NULL);
            g_source_set_callback(events->waiting, G_SOURCE_FUNC(on_writable), events, NULL);
            g_source_attach(events->waiting, NULL);
            return false;
        }
        if (sent < 0) {
            events_end(events);
            return false;
        }
        events->sent += (size_t)sent;
    }
    g_clear_pointer(&events->out, g_free);
    return true;
}

static void
put(Events *events, char *text)
{
    events->out = text;
    events->length = strlen(text);
    events->sent = 0;
}

static void
send_next(Events *events)
{
    if (events->session != NULL
        && sessions_has_ended(api_stream_user(events->stream), events->session)) {
        events_end(events);
        return;
    }
    while (!events->ended && events->waiting == NULL && flush(events)) {
        char *text = api_stream_take(events->stream);
        if (*text == '\0') {
            g_free(text);
            return;
        }
        put(events, text);
    }
}

static gboolean
on_woken(gpointer data)
{
    Events *events = data;

    g_atomic_int_set(&events->woken, 0);
    send_next(events);
    return G_SOURCE_REMOVE;
}

/* In any thread, under the stream's lock. */
static void
wake(gpointer data)
{
    Events *events = data;

    if (g_atomic_int_compare_and_exchange(&events->woken, 0, 1)) {
        g_atomic_ref_count_inc(&events->references);
        g_idle_add_full(G_PRIORITY_DEFAULT, on_woken, events, events_unref);
    }
}

static gboolean
on_comment_time(gpointer data)
{
    Events *events = data;

    events->stuck = events->out != NULL ? events->stuck + 1 : 0;
    if (++events->comments >= LIFE_COMMENTS || events->stuck >= STUCK_MAX
        || !api_stream_is_open(events->stream)) {
        events->timer = 0;
        events_end(events);
        return G_SOURCE_REMOVE;
    }
    if (events->out == NULL) {
        put(events, g_strdup(":\n\n"));
        send_next(events); /* may free @events, which removes this timer */
    }
    return G_SOURCE_CONTINUE;
}

void
http_events_start(HttpRequest *request, ApiStream *stream, const char *session)
{
    HttpReply reply = { .status = 200,
                        .phrase = "OK",
                        .type = "text/event-stream; charset=UTF-8",
                        .cache = "no-store",
                        .goes_on = true,
                        .close = true };
    g_autoptr(GString) head = g_string_new(NULL);
    g_autoptr(GByteArray) unread = NULL;
    Events *events = g_new0(Events, 1);

    g_atomic_ref_count_init(&events->references);
    events->stream = stream;
    events->session = g_strdup(session);
    events->io = http_request_take(request, &unread);
    events->timer = g_timeout_add_seconds(COMMENT_S, on_comment_time, events);
    http_reply_put(head, &reply, q_clock_wall_s());
    g_string_append(head, "retry: 1000\n\n"); /* after a cut, come again in a second */
    put(events, g_string_free(g_steal_pointer(&head), FALSE));
    api_stream_listen(stream, wake, events);
    send_next(events);
}
