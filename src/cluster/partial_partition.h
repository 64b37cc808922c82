#pragma once
#include <stdbool.h>

typedef struct LinkGuard LinkGuard;

/*
 * Runs cluster/core/step_back.h in quorate-cfsd: polls Corosync, exchanges pings on the UDP port
 * below that of link 0, and drops Corosync's packets with nftables. The kernel lifts that block
 * after its time limit, also if cfsd has died.
 */
typedef struct PartialPartition PartialPartition;

/** partial_partition_new: @links: must outlive it; it shares the socket and the polls of Corosync
 */
PartialPartition *partial_partition_new(LinkGuard *links);
void partial_partition_free(PartialPartition *partition); /* NULL is fine */

/** partial_partition_quorum: only who has no quorum is left out. */
void partial_partition_quorum(PartialPartition *partition, bool quorate);
void partial_partition_changed(PartialPartition *partition); /* nodes have come or gone */

/** partial_partition_reread_keys: a key rotation has changed the files of Corosync's key. */
void partial_partition_reread_keys(PartialPartition *partition);

/* The ring stands still when a message was sent, and then nothing is delivered. Both are cheap. */
void partial_partition_sent(PartialPartition *partition);
void partial_partition_delivered(PartialPartition *partition);
