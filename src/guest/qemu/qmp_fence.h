#pragma once
#include "base/json.h"

/*
 * The QMP session by which the LRM stops a VM that it suspends, and continues it later (S53, S56).
 * Nothing here waits: QEMU may be stuck in a write, or frozen.
 */
typedef struct QmpFence QmpFence;

typedef struct {
    char *status;       /* before the `stop`; NULL: no response yet */
    bool awaits_status; /* that response is still to come */
    bool was_paused;    /* it is known that our `stop` has not paused it */
    bool stopped;       /* `stop` has returned, and so have the queries after it */
    bool continued;     /* QEMU ran again after that */
    bool io_error;
    bool writers; /* a block job or an export can write to a disk */
    bool resumed; /* our `cont` has returned */
    bool closed;  /* no further response will come */
} QmpFenceState;

/** qmp_fence_open: never NULL: without a connection the state is `closed`. */
QmpFence *qmp_fence_open(uint32_t vmid);
void qmp_fence_free(QmpFence *fence);

/** qmp_fence_stop: @owes_continue: an earlier `stop` of the caller has paused it */
void qmp_fence_stop(QmpFence *fence, bool owes_continue);

/** qmp_fence_continue: sends `cont` unless one is under way; call it again if that fails.
 *  A VM whose disks need a check first stays paused, and guest/node/fault_watch.h resumes it.
 *  @cancel_migration: an outgoing migration is cancelled first */
void qmp_fence_continue(QmpFence *fence, bool cancel_migration);

const QmpFenceState *qmp_fence_poll(QmpFence *fence); /* reads what has arrived */
