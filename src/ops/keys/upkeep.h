#pragma once
#include "ops/ops.h"

/*
 * What quorate-apid does for a key rotation without a command. With quorum, it completes an
 * interrupted change of Corosync's key, and removes the files that this leaves. Without quorum, it
 * loads a staged key that the others have changed to, or reports that this node lacks their key.
 */
typedef struct {
    int64_t due_ms; /* of the next attempt to regain quorum; 0: the node has quorum */
} RotationUpkeep;

/** rotation_upkeep: may wait for the network, and logs what it does. Call it when the state or the
 *  quorum changes. Returns: the time in ms after which it must be called again; 0: none */
int rotation_upkeep(RotationUpkeep *upkeep, Ops *ops);

/** rotation_key_status: (transfer full): what a node without quorum asks of the others: "key-id" of
 *  the installed key, and "serial" of the state */
JsonObject *rotation_key_status(CfsClient *cfs);
