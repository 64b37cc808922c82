#pragma once
#include "sys/http_response.h"

/*
 * Requests of proxyd to apid's socket, in the main loop. Connections are kept and used again; one
 * that apid has taken out of HTTP (an answer without length) is handed over with what it has said.
 */
typedef struct HttpUpstream HttpUpstream;

HttpUpstream *http_upstream_new(const char *socket_path);
void http_upstream_free(HttpUpstream *upstream); /* not while something is under way */

typedef struct {
    const HttpResponse *response; /* NULL: there is none, because of: */
    const char *why;
    /* A response without a body goes on: */
    GIOStream *stream; /* (transfer full) */
    GByteArray *said;  /* (transfer full): the answer's head and what has come behind it */
} HttpUpstreamAnswer;

typedef void (*HttpUpstreamDone)(HttpUpstreamAnswer *answer, gpointer data);

/** http_upstream_send: @request: (transfer full): head and body. @done is called once, later. */
void http_upstream_send(HttpUpstream *upstream, GString *request, HttpUpstreamDone done,
                        gpointer data);

/** http_upstream_connect: a connection for an upload. NULL: apid is not there */
GIOStream *http_upstream_connect(HttpUpstream *upstream);
