#pragma once
#include "base/json.h"

/*
 * Long status messages are compressed, because Corosync carries them in one queue with the renewals
 * of leases.
 */

/** status_pack: (transfer full): {"packed": base64 of the zlib stream of @message's text} */
JsonObject *status_pack(JsonObject *message);

/** status_unpack: (transfer full): the message in @packed; NULL if it is damaged or too long */
JsonObject *status_unpack(const char *packed, size_t max_bytes);
