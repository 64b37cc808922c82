#pragma once
#include "cfs/client/client.h"

/*
 * Corosync exits on a node that was offline while corosync.conf changed, so cfsd never learns of
 * the change. That node requests the file from the others over HTTPS, and restarts Corosync with
 * it. The file gives it no vote: weights come from the committed configuration (safety.md S2).
 */
typedef struct {
    int64_t checked_ms; /* when the others were last asked, or quorum was first missed */
    int64_t refused;    /* the config_version whose refusal is in the log */
} HttpRejoin;

/** http_rejoin_step: call it about once a second while @node has no quorum. It may wait for the
 *  network, and logs what it does. Zero @rejoin when the node has quorum. */
void http_rejoin_step(HttpRejoin *rejoin, CfsClient *cfs, const char *node);

/** http_rejoin_offer: call it now and then while @node has quorum. One node sends the file to the
 *  offline members, which may know none of today's nodes. It may wait for the network. */
void http_rejoin_offer(CfsClient *cfs, const char *node);
