#pragma once
#include "base/error.h"

/* The trail of who did what (api/audit.h): what may stand in it, and what stays when it is full. */

enum { TRAIL_TEXT_BYTES = 400 }; /* of a path, of a result */

/** trail_shown: (transfer full): what a caller wrote as one line of UTF-8 of at most @max_bytes. Of
 *  URLs in it, user, password and query (which may be a signature) are "*". */
char *trail_shown(const char *text, size_t max_bytes);

/**
 * trail_thin:
 * @records: lines of compact JSON with "user" and "ok", the oldest first
 *
 * Each user, with his tokens, has an equal share of the room for what he did, another for what
 * he was refused, and one for his logins ("login"); what one does not need goes to the others. Who
 * has more loses his oldest lines.
 *
 * Returns: (transfer full): at most @max_bytes of @records, in their order
 */
char *trail_thin(const char *records, size_t max_bytes);
