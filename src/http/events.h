#pragma once
#include "api/stream.h"
#include "http/server.h"

/** http_events_start: answers @request with what @stream (transfer full) sends, until one side
 * ends, or the login session @session (nullable). */
void http_events_start(HttpRequest *request, ApiStream *stream, const char *session);
