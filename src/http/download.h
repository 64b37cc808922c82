#pragma once
#include <gio/gio.h>
#include "base/error.h"

/* A file as the response on a connection that was taken. For a thread: it waits for the client. */
typedef struct {
    GIOStream *stream;
    bool has_begun, is_chunked;
} HttpDownload;

/* The members of a FileRestoreOutput whose data is an HttpDownload. */
bool http_download_begin(gpointer data, const char *name, int64_t size_bytes, GError **error);
bool http_download_write(gpointer data, const void *bytes, size_t length, GError **error);

/** http_download_end: closes the connection. Unless @is_complete, the client finds the body shorter
 *  than its length, or without its last chunk. */
void http_download_end(HttpDownload *download, bool is_complete);
