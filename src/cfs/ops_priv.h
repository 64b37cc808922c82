#pragma once
#include "cfs/daemon.h"

/* ops_witness.c: of the control socket, beside ops.c */
void cfs_op_recover(CfsRequest *request, gpointer data);
JsonObject *cfs_witness_json(const Replica *replica); /* (transfer full) */

/** cfs_quorum_json: (transfer full): the response to "quorum" */
JsonObject *cfs_quorum_json(CfsDaemon *daemon, bool relayed);
