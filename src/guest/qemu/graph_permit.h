#pragma once
#include <stdint.h>
#include "base/error.h"

/*
 * A thread's permission to change the block graph of one QEMU. An operation whose row declares the
 * block graph holds one. qmp_command() refuses such changes without it, which exposes code that
 * makes them without the graph's lock.
 */
typedef struct GraphPermit GraphPermit;

GraphPermit *graph_permit_new(uint32_t vmid); /* for the calling thread */
void graph_permit_free(GraphPermit *permit);  /* NULL is fine */

/** graph_permit_check: Errors: Q_ERROR_INTERNAL if the QMP @command changes the block graph, and
 *  this thread has no permit for @vmid. */
[[nodiscard]] bool graph_permit_check(uint32_t vmid, const char *command, GError **error);
