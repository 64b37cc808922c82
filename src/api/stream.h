#pragma once
#include "base/error.h"

/*
 * An answer that goes on: server-sent events to one client. In a row's run (GET):
 *
 *     ApiStream *stream = api_stream(call, error);
 *     if (stream == NULL) return NULL;
 *     hub_add(stream);             keeps the reference; sends now and later, from any thread
 *     return q_json_node_null();
 *
 * The server says a comment every 5 s and ends the stream after 10 minutes: browsers come again by
 * themselves, with the rights that they have by then and the id of the last event that they got.
 */
typedef struct ApiStream ApiStream;

ApiStream *api_stream_ref(ApiStream *stream);
void api_stream_unref(ApiStream *stream);

/**
 * api_stream_send:
 * @event, @id: (nullable): name and id, without line ends
 * @data: one line, JSON
 *
 * Never waits. Returns: false if the client is gone, or takes less than comes (1 MiB are waiting):
 * forget the stream; a client that comes again with an old id has to be told to read anew.
 */
bool api_stream_send(ApiStream *stream, const char *event, const char *id, const char *data);
bool api_stream_is_open(ApiStream *stream);

/** api_stream_close: by either side: nothing more is sent, and @wake is not called any more. The
 *  server ends the connection when its next comment is due. */
void api_stream_close(ApiStream *stream);

const char *api_stream_user(const ApiStream *stream);    /* whose rights decide what is sent */
const char *api_stream_last_id(const ApiStream *stream); /* what it got last; NULL: it is new */

/* ------------------------------------------------------------------ the server's side */

ApiStream *api_stream_new(const char *user, const char *last_id);

/** api_stream_listen: @wake is called, in any thread, when there is something to take. */
void api_stream_listen(ApiStream *stream, void (*wake)(gpointer data), gpointer data);
char *api_stream_take(ApiStream *stream); /* (transfer full): what is to be sent; "" if nothing */
