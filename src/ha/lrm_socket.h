#pragma once
#include "cfs/client/client.h"
#include "ha/core/lrm/lrm.h"
#include "ha/host.h"

/*
 * /run/quorate/lrm.sock, root only; messages as on cfs.sock. "state": what the local manager is and
 * guards. "shutdown" {kind: reboot|shutdown}: this node goes down; answered when its guests are
 * done. "tolerance" {seconds}: the node's least tolerance until the peer disconnects.
 */
typedef struct LrmSocket LrmSocket;

LrmSocket *lrm_socket_new(const char *path, HaHost *host, Lrm *lrm, GError **error);
void lrm_socket_free(LrmSocket *socket);

void lrm_socket_left(LrmSocket *socket); /* the manager has left: who waits for it is answered */

/** lrm_raise_tolerance: for a planned interruption of this node's network. Waits up to @wait_ms
 *  until its HA VMs would keep running for @seconds without contact to the cluster.
 *  @hold: (out) (nullable): also set after an error. Freeing it ends the request */
bool lrm_raise_tolerance(int seconds, int wait_ms, CfsClient **hold, GError **error);
