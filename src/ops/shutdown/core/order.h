#pragma once
#include "ops/shutdown/core/state.h"

/* The order of VMs in a cluster shutdown. The lists hold ShutdownVm. */

enum { SHUTDOWN_QUIT_MS = 3000 }; /* from a guest's timeout to the exit of its QEMU */

/** shutdown_order_rank: sets their ranks. A dependency overrides the start order. */
void shutdown_order_rank(GPtrArray *vms);

/**
 * shutdown_order_reserve_ms:
 * @window_ms: the time in which all of @vms have to stop
 *
 * Each rank is guaranteed its longest `down`, but at most its share of @window_ms. The shares are
 * equal, except that the highest rank has at least a third. Unused time passes to the next rank.
 *
 * Returns: the time that is guaranteed to the ranks below @rank
 */
int64_t shutdown_order_reserve_ms(const GPtrArray *vms, int64_t rank, int64_t window_ms);

int64_t shutdown_order_stopping_rank(const GPtrArray *vms); /* G_MININT64: all have stopped */
int64_t shutdown_order_starting_rank(const GPtrArray *vms); /* G_MAXINT64: none is awaited */
