#pragma once
#include <gio/gio.h>
#include "base/error.h"

/* Responses of Quorate's own HTTP servers: HTTP/1.x with CRLF line ends and no chunked bodies. */
enum { HTTP_RESPONSE_HEAD_MAX_BYTES = 64 * 1024 };

/* A response with this line is a download. quorate-proxyd relays it as it is, so its length and
 * transfer encoding are not parsed. */
#define HTTP_RESPONSE_RELAY_LINE "Quorate-Relay: 1\r\n"

typedef struct {
    int status; /* 100 to 599 */
    char *phrase;
    GPtrArray *headers;  /* name, value, name, value, … */
    size_t head_length;  /* with the empty line */
    int64_t body_length; /* -1: no Content-Length; the body ends with the connection */
    bool close;          /* the connection cannot be used again */
    GBytes *body;        /* set by http_response_read() */
} HttpResponse;

void http_response_free(HttpResponse *response);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HttpResponse, http_response_free)

/**
 * http_response_parse:
 * @data: what has been received so far; may go on after the head
 * @max_body_bytes: a larger Content-Length is an error
 * @response: (out) (transfer full): NULL if the head is not complete yet
 *
 * Errors: Q_ERROR_INVALID: not HTTP, or too long
 */
bool http_response_parse(const void *data, size_t length, size_t max_body_bytes,
                         HttpResponse **response, GError **error);

/** http_response_header: (nullable): the value of the first header @name, in any case */
const char *http_response_header(const HttpResponse *response, const char *name);

/**
 * http_response_read:
 * @may_upgrade: the response may be a 101; nothing after its head is consumed then
 *
 * Blocks until head and body have arrived. The thread's current GCancellable interrupts it.
 *
 * Returns: (transfer full): NULL with the stream's error, or Q_ERROR_INVALID if the response is
 *   malformed, too long or cut off
 */
HttpResponse *http_response_read(GInputStream *input, size_t max_body_bytes, bool may_upgrade,
                                 GError **error);
