#pragma once
#include "base/json.h"

enum { NOTIFY_ATTEMPT_MS = 10 * 1000 };

/**
 * notify_send:
 * @request: of notify_request_new()
 * @error: with the request's secrets masked
 *
 * One attempt, made by the child process quorate-send. Waits for it; any thread may call this.
 *
 * Returns: true if the target has accepted the message
 */
bool notify_send(JsonObject *request, GError **error);
