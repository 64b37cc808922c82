#pragma once
#include "cfs/daemon/daemon.h"

/*
 * Keeps the node's file of Corosync's key in step with a key rotation, and publishes the key's id.
 * Corosync reads that file when it restarts, so the file must not differ from the ring's key for
 * long. This is the one daemon that runs on every online node. It also reloads Corosync if the
 * rotation's task does not. See docs/internals/key-rotation.md.
 */
typedef struct CfsKeyKeeper CfsKeyKeeper;

CfsKeyKeeper *cfs_key_keeper_new(CfsDaemon *daemon);

/** cfs_key_keeper_free: runs the main loop until a change of the files has ended. */
void cfs_key_keeper_free(CfsKeyKeeper *keeper);

/** cfs_key_keeper_check: after any change of the tree. Cheap if the rotation's state is the same.
 */
void cfs_key_keeper_check(CfsKeyKeeper *keeper);
