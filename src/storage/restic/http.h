#pragma once
#include "storage/restic/backend.h"

/* HTTP requests with libcurl, which is loaded on first use. Connections are reused. */
typedef struct ResticHttp ResticHttp;

typedef struct {
    const char *method, *url;
    char **headers;
    const char *user, *password; /* (nullable): for basic authentication */
    GBytes *body;                /* (nullable) */
    size_t response_max_bytes;
    ResticBackend *watcher; /* gets the ticks */
} ResticHttpRequest;

/** restic_http_stall_ms: how long a request with that @body (nullable) may make no progress */
int restic_http_stall_ms(GBytes *body);

ResticHttp *restic_http_new(GError **error);
void restic_http_free(ResticHttp *http);

/** restic_http_send: follows no redirect. Returns: (transfer full): the body, with any @status.
 *  Errors: Q_ERROR_UNREACHABLE; Q_ERROR_TIMEOUT if the transfer stalls; Q_ERROR_BUSY if a
 *  deferred signal arrives meanwhile; Q_ERROR_IO if a repetition would fail too */
GBytes *restic_http_send(ResticHttp *http, const ResticHttpRequest *request, long *status,
                         GError **error);
