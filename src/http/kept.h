#pragma once
#include <gio/gio.h>

/*
 * Connections to other nodes, or to apid, that have had their answer, for the next question: a
 * handshake costs both sides more than most calls do. Thread-safe. A connection is one caller's
 * while it is out.
 */
typedef struct HttpKept HttpKept;

HttpKept *http_kept_new(void);
void http_kept_free(HttpKept *kept);

/** http_kept_take: Returns: (transfer full) (nullable): the one to @node that was used last. The
 *  other side may have gone since. */
GIOStream *http_kept_take(HttpKept *kept, const char *node);

/** http_kept_put: @stream (transfer full) is kept for a few seconds, if there is room. */
void http_kept_put(HttpKept *kept, const char *node, GIOStream *stream);
