#pragma once
#include "base/json.h"

/* An error between processes and nodes: {"code": "BUSY", "message": "…", "reasons": ["…"]}.
 * "reasons" is absent if there are none. A reader skips reasons that it does not know. */

/** q_error_to_json: Returns: (transfer full) */
JsonObject *q_error_to_json(const GError *error);

/** q_error_from_json: @fallback is the message if @object has none. Returns: always false. */
bool q_error_from_json(GError **error, JsonObject *object, const char *fallback);

/* Only "reasons", for formats that have their own code and message. Clients of the public API get
 * the reasons that a joining node needs. @object of the reader is nullable. */
void q_error_write_reasons(const GError *error, bool is_public, JsonObject *object);
void q_error_read_reasons(GError **error, JsonObject *object);
