#pragma once
#include "base/json.h"

/**
 * ha_event_sentence:
 * @event: an event of a decision record, as ha_event_json() wrote it in this or another release
 * @master: the node whose CRM recorded it
 *
 * The event for `ha-manager history` and the console's timeline, without the names of internal
 * states. An event without a sentence of its own gets its log line.
 *
 * Returns: (transfer full)
 */
char *ha_event_sentence(JsonObject *event, const char *master);
