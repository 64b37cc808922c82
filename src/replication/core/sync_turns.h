#pragma once
#include <stdint.h>
#include <glib.h>

/* Which of a node's resynchronizations may run. */

enum {
    SYNC_TURN_SHORT_BYTES = 1 << 30, /* one place is kept for those that are smaller */
    SYNC_TURN_OVERDUE_MS = 300000,   /* after this wait, no later arrival goes first */
};

typedef struct {
    uint32_t vmid;
    uint64_t bytes;   /* estimated */
    int64_t since_ms; /* when it began to wait */
    bool has_turn;
} SyncTurnRequest;

/** sync_turns_assign: sets has_turn of the waiting @requests that may start now: the overdue ones
 *  in their order of arrival, then the shortest. It takes no turn away. A @limit below 1 is 1. */
void sync_turns_assign(SyncTurnRequest *requests, guint count, int limit, int64_t now_ms);
