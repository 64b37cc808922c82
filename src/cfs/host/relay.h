#pragma once
#include "cfs/host/host.h"
#include "cfs/host/status.h"

/*
 * A node that cannot write its database acknowledges no update (S12), but its VMs must be able to
 * leave. So the few clients that evacuate a node may have an update committed by another node,
 * which treats it as one of its own. This node only reads the committed state.
 *
 * A request is sent once, in the status group. Without a response its outcome is unknown, as after
 * any timeout (S14).
 */
typedef struct CfsRelay CfsRelay;

CfsRelay *cfs_relay_new(CfsHost *host, CfsStatus *status);
void cfs_relay_free(CfsRelay *relay); /* NULL is fine */

/** cfs_relay_is_possible: this node sees what is committed, and another node can commit for it */
bool cfs_relay_is_possible(CfsRelay *relay);

/** cfs_relay_update: as cfs_host_update(), after cfs_relay_is_possible(). @done is called when the
 *  result is visible on this node. */
void cfs_relay_update(CfsRelay *relay, Update *update, CfsOutcomeFunc done, gpointer data);

void cfs_relay_message(CfsRelay *relay, const char *sender, JsonObject *message);
void cfs_relay_visible(CfsRelay *relay); /* the committed state has advanced */
