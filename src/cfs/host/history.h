#pragma once
#include "cfs/host/host.h"
#include "cfs/host/virtual.h"
#include "rpc/server.h"

/* Feeds the configuration history (src/history/README.md) from cfsd's main loop. It only reads the
 * committed tree, and never delays or fails an update. */
typedef struct CfsHistory CfsHistory;

/** cfs_history_new: @corosync: whether it may join a process group to reach the other nodes */
CfsHistory *cfs_history_new(CfsHost *host, CfsVirtual *virtual, bool corosync,
                            const char *directory);
void cfs_history_free(CfsHistory *history); /* after the host */

/** cfs_history_follow: @effect: of kind EFFECT_VISIBLE; NULL after a change of quorum */
void cfs_history_follow(CfsHistory *history, const ReplicaEffect *effect);

typedef struct {
    CfsRequest *request; /* of the control socket; NULL for the mount, which sets the others */
    pid_t pid;
    bool continues; /* an earlier update came from the same open file */
} CfsWriter;

/** cfs_history_update: cfs_host_update() that records @writer as the author */
void cfs_history_update(CfsHistory *history, CfsWriter writer, Update *update, CfsOutcomeFunc done,
                        gpointer data, uint64_t *call);

/** cfs_history_flush: responds to @request when the file has all that was observed so far.
 *  With the arguments "erase" and "number", it first erases that file's earlier versions. */
void cfs_history_flush(CfsHistory *history, CfsRequest *request);

/** cfs_history_find_readable: history_recorder_find_readable(); it may be done before it returns */
typedef struct HistorySearch HistorySearch;
void cfs_history_find_readable(CfsHistory *history, HistorySearch *search);
