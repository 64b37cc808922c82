#include "replication/core/sync_turns.h"

static bool
is_long(const SyncTurnRequest *request)
{
    return request->bytes >= SYNC_TURN_SHORT_BYTES;
}

static bool
goes_before(const SyncTurnRequest *a, const SyncTurnRequest *b, int64_t now_ms)
{
    bool by_arrival = now_ms - MIN(a->since_ms, b->since_ms) >= SYNC_TURN_OVERDUE_MS;

    if (a->since_ms != b->since_ms && (by_arrival || a->bytes == b->bytes)) {
        return a->since_ms < b->since_ms;
    }
    return a->bytes != b->bytes ? a->bytes < b->bytes : a->vmid < b->vmid;
}

void
sync_turns_assign(SyncTurnRequest *requests, guint count, int limit, int64_t now_ms)
{
    int places = MAX(limit, 1), long_places = MAX(places - 1, 1);

    for (guint i = 0; i < count; i++) {
        places -= requests[i].has_turn;
        long_places -= requests[i].has_turn && is_long(&requests[i]);
    }
    for (; places > 0; places--) {
        SyncTurnRequest *next = NULL;

        for (guint i = 0; i < count; i++) {
            SyncTurnRequest *request = &requests[i];

            if (!request->has_turn && (long_places > 0 || !is_long(request))
                && (next == NULL || goes_before(request, next, now_ms))) {
                next = request;
            }
        }
        if (next == NULL) {
            return;
        }
        next->has_turn = true;
        long_places -= is_long(next);
    }
}
