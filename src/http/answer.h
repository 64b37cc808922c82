#pragma once
#include "api/call.h"

/*
 * The envelopes of the API: {"data":…} with "total", or {"data":null,"message":…,"errors":{…}}; for
 * extjs "success" and "status" inside, and always 200; for htmljs the same as text of a page, which
 * forms in frames can take; for html a page (http/html.h).
 */
typedef enum { HTTP_JSON, HTTP_EXTJS, HTTP_HTMLJS, HTTP_HTML } HttpFormat;

/* The one method outside /api2. It responds in Prometheus's text format. */
#define HTTP_METRICS_PATH "/metrics"
#define HTTP_METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"

/** http_format_of: "/api2/json/version" → HTTP_JSON. Returns: "/version", of @path; NULL: no
 *  format that we know */
const char *http_format_of(const char *path, HttpFormat *format);
const char *http_format_type(HttpFormat format); /* Content-Type */

typedef struct {
    int status;
    char *phrase; /* first line of the message, printable ASCII */
    char *body;   /* NULL: none */
} HttpAnswer;

void http_answer_clear(HttpAnswer *answer);

/** http_answer_ok: @data (transfer none); @extra: what stands beside it */
HttpAnswer http_answer_ok(HttpFormat format, JsonNode *data, const ApiExtra *extra);
/** http_answer_text: the same of data that is JSON already */
HttpAnswer http_answer_text(HttpFormat format, GBytes *data);
HttpAnswer http_answer_error(HttpFormat format, const GError *error);
/** http_answer_error_to_node: the same with the error's "code", which http_answer_read() restores
 */
HttpAnswer http_answer_error_to_node(HttpFormat format, const GError *error);

/** http_answer_read: the other way: what another node answered. @extra (out) (optional)
 *  Returns: (transfer full): its data; NULL with the error that it told */
JsonNode *http_answer_read(int status, const char *phrase, GBytes *body, ApiExtra *extra,
                           GError **error);
