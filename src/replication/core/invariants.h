#pragma once
#include "replication/core/replica.h"
#include "replication/core/sync.h"

/*
 * The invariants of the two state machines, which assert them after each transition. All are cheap,
 * so they are also checked in production. Each function describes the first violation, or returns
 * NULL.
 */

/** sync_source_broken_invariant: @may_leave: the transition has learned that the committed record
 *  is not in sync, or that the VM has exited */
const char *sync_source_broken_invariant(const SyncSource *before, const SyncSource *after,
                                         bool may_leave);

/** replica_record_broken_invariant: a record from a damaged file may violate them. A transition
 *  therefore asserts only that a consistent record stays consistent. */
const char *replica_record_broken_invariant(const Replica *replica);
