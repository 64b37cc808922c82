#pragma once
#include "base/error.h"

/* Limits the concurrent resynchronizations of this node, each of which is a process. The order is
 * decided in core/sync_turns.h. */
typedef struct SyncTurn SyncTurn;

/**
 * sync_turn_wait:
 * @bytes: an estimate of what will be sent
 * @limit: how many may hold a turn at once
 * @is_wanted: called five times a second during the wait
 * @error: Q_ERROR_BUSY if @is_wanted returned false
 *
 * Returns: (transfer full): the turn, which lasts until sync_turn_end() or the process's death
 */
SyncTurn *sync_turn_wait(uint32_t vmid, uint64_t bytes, int limit, bool (*is_wanted)(gpointer data),
                         gpointer data, GError **error);

void sync_turn_end(SyncTurn *turn); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SyncTurn, sync_turn_end)
