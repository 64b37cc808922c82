#pragma once
#include "cfs/client/client.h"

/*
 * One bandwidth limit for all that a migration sends: its memory gets what its disks leave. A limit
 * that is the cluster's is there for the network, so the guests that leave a node at once share it.
 */
typedef struct {
    CfsClient *cfs;
    bool shared;
    /* private */
    _Atomic int leaving;
    int64_t counted_ms;
    _Atomic uint64_t disk_bytes;     /* since weighed_ms */
    _Atomic uint64_t mirrored_bytes; /* since the last guest_pace_disks() */
    int64_t weighed_ms, disk_bytes_s;
} GuestPace;

/** guest_pace_disks: so many @bytes of disks were sent. Returns: what they count for the limit */
uint64_t guest_pace_disks(uint64_t bytes, gpointer pace);

/** guest_pace_writes: the same for the VM's mirrored writes, from any thread. They get half of the
 *  limit, so that the copy of the disks, and then the memory, make progress. */
uint64_t guest_pace_writes(GuestPace *pace, uint64_t bytes);

/** guest_pace_memory: Returns: bytes a second that memory may take now, of @limit_bytes_s */
int64_t guest_pace_memory(GuestPace *pace, int64_t limit_bytes_s);
