#pragma once
#include "base/json.h"

/**
 * ha_timeline:
 * @decisions: rows of all masters' records, by time: {at_s, events: [text], data: [event]}
 *
 * Failovers as people look at them afterwards, or in their middle: one for each time that a node
 * was lost, the newest first. Times are seconds since the epoch; what is not known, or has not
 * happened, is left out.
 *
 *   node       who was lost
 *   phase      "waiting": it is not proven dead; "recovering": services wait for another node;
 *              "done"; "back": it came back before it was fenced; "empty": it had no service that
 *              it would be fenced for
 *   seen_s     its last renewal of its lease
 *   begin_s    the manager noticed that it is no member any more
 *   power_s    a power device was told to switch it off
 *   fenced_s   it was proven dead
 *   end_s      the last service was placed
 *   waiting    [sid]: not placed yet
 *   services   the others:
 *                sid, to, placed_s
 *                cause      "only-node", "priority", "together", "apart", "newest-copy", "home",
 *                           "least-load"; "alive": it had never ended; "moved": it had already
 *                           left that node with its local disks
 *                copy_s     of the copy that it went on from; lost_s: from then to the fence
 *                started_s  its process lives
 *                probe      its kind, if it has one; then answers_s: its first answer
 *                state      why it got no further: "stopped", "error", "removed", "lost-again";
 *                           "left": it was stopped or moved before it answered
 *   steps      [{at_s, event, text}]: everything that was decided about it
 *
 * Returns: (transfer full)
 */
JsonArray *ha_timeline(JsonArray *decisions);

/**
 * ha_timeline_lost_bytes:
 * @failover, @service: as ha_timeline() has made them
 * @rates: the guest's statistics, by time: {time: end of the row, diskwrite: bytes a second}
 *
 * What a guest wrote after the copy that it went on from. Only the lost node knows; this is the
 * time from the copy to that node's last sign of life, at the rate that was measured then.
 *
 * Returns: bytes; -1: it lost nothing, or there are no figures
 */
int64_t ha_timeline_lost_bytes(JsonObject *failover, JsonObject *service, JsonArray *rates);
