#pragma once
#include "cfs/core/replica_priv.h"

/*
 * What must be true after each replica_step(). A violation is a bug in the core, and ends the
 * process before the step's effects are carried out.
 *
 * Each invariant holds for any input, including damaged messages and a damaged database. Do not add
 * one that relies on a peer or on a stored value: validate those where they are read.
 */

/* The values before a step. */
typedef struct {
    Epoch promised, installed;
    uint64_t accepted, committed; /* sequences */
    bool committed_known;
    guint first_effect; /* index of the first one that the step appends */
} ReplicaBefore;

ReplicaBefore replica_before_step(const Replica *r, const GArray *effects);

/** replica_broken_invariant: checks all invariants if ReplicaSetup.check_all_invariants was set,
 *  else the cheap ones. The cost does not depend on the size of the tree.
 *  Returns: (nullable): a description of the first violation */
const char *replica_broken_invariant(const Replica *r, const ReplicaBefore *before,
                                     const GArray *effects);
