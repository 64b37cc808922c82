#pragma once
#include "guest/config/call.h"
#include "guest/volume/live_restore.h"

/*
 * The block graph of a drive during a live restore. In an operation that declares the graph.
 *
 *     drive-KEY -> format-KEY (the overlay) -> backup-KEY (raw) -> a file of the mount
 *
 * A mirror job fills the drive's volume, which then replaces format-KEY.
 */

/** restore_graph_attach: the overlays of the running VM read from the present mount. */
bool restore_graph_attach(const LiveRestore *restore, GError **error);

/** restore_graph_mirror: starts the job of drive @key. It pauses after an error on either side.
 *  @target: the options of the volume's node */
bool restore_graph_mirror(const LiveRestore *restore, const char *key, JsonObject *target,
                          GError **error);

/** restore_graph_settle: before a VM that a live restore has paused runs again: switches the drives
 *  whose jobs are ready to their volumes, and marks every switched drive as copied. Repeatable. */
bool restore_graph_settle(const GuestCall *call, GError **error);
