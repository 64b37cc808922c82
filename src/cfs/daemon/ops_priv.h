#pragma once
#include "cfs/daemon/daemon.h"

/** cfs_op_refuse: responds to @request with an error. */
void cfs_op_refuse(CfsRequest *request, QError code, const char *format, ...) G_GNUC_PRINTF(3, 4);

/* ops_lease.c */
void cfs_op_lease_take(CfsRequest *request, gpointer data);
void cfs_op_lease_release(CfsRequest *request, gpointer data);
void cfs_op_lease_renew(CfsRequest *request, gpointer data);
void cfs_op_lease_times(CfsRequest *request, gpointer data);
void cfs_op_lease_get(CfsRequest *request, gpointer data);

/* ops_witness.c: of the control socket, beside ops.c */
void cfs_op_recover(CfsRequest *request, gpointer data);
JsonObject *cfs_witness_json(const Replica *replica); /* (transfer full) */

/** cfs_quorum_json: (transfer full): the response to "quorum" */
JsonObject *cfs_quorum_json(CfsDaemon *daemon, bool relayed);
