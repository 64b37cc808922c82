#pragma once
#include "base/json.h"

/** notify_transport_run: executes @request (notify/core/request.h) in this process. Only
 *  quorate-send links this, so that no other program pays for loading libcurl. */
bool notify_transport_run(JsonObject *request, GError **error);
