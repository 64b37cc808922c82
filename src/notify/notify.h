#pragma once
#include "notify/core/event.h"
#include "sys/paths.h"

/* How the rest of the system sends a notification. */

#define NOTIFY_SPOOL_DIR Q_STATE_DIR "/notify/spool"
#define NOTIFY_MEMORY_SPOOL_DIR Q_RUN_DIR "/notify-spool" /* while the disk takes no writes */

/**
 * notify_submit:
 * @event: gets its ID and time here, unless it has them
 *
 * Writes @event to this node's spool and fsyncs it; quorate-schedd delivers it from there. Needs
 * root, but no quorum, daemon or network. It waits for the disk, so the HA loop must not call it.
 *
 * Returns: true if the event is stored, which does not mean that it was delivered
 */
bool notify_submit(NotifyEvent *event, GError **error);

/** notify_stamp: gives @event a random ID and the current time, unless it has them. */
void notify_stamp(NotifyEvent *event);
