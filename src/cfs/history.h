#pragma once
#include "cfs/daemon.h"

/* Feeds the configuration history (src/history/README.md) from cfsd's main loop. It only reads the
 * committed tree, and never delays or fails an update. */
typedef struct CfsHistory CfsHistory;

CfsHistory *cfs_history_new(CfsDaemon *daemon, const char *directory);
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

void cfs_op_history_flush(CfsRequest *request, gpointer daemon);
