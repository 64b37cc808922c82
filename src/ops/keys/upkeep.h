#pragma once
#include "ops/ops.h"

/*
 * What quorate-apid does for a key rotation without a command. With quorum, it completes an
 * interrupted change of Corosync's key, removes the files that this leaves, and starts a rotation
 * when a host has left. Without quorum, it loads the key that the others use, or reports that this
 * node lacks it.
 */
typedef struct {
    int64_t due_ms;   /* of the next attempt to regain quorum; 0: the node has quorum */
    int64_t start_ms; /* of the next rotation; 0: none is due */
    int backoff_ms;
} RotationUpkeep;

/** rotation_upkeep: may wait for the network, and logs what it does. Call it when the state,
 *  corosync.conf or the quorum changes. Returns: the time in ms after which it must be called
 * again; 0: none */
int rotation_upkeep(RotationUpkeep *upkeep, Ops *ops);

/** rotation_key_status: (transfer full): what a node without quorum asks of the others: "key-id" of
 *  the installed key, "serial" of the state, "switching", and "rotating" */
JsonObject *rotation_key_status(CfsClient *cfs);

/** rotation_key_status_at: (transfer full) (nullable): that of the node at @address, whose
 *  certificate is not verified */
JsonObject *rotation_key_status_at(const char *address);
