#pragma once
#include "ha/core/crm/crm.h"
#include "ha/host.h"

/*
 * /run/quorate/crm.sock, root only; messages as on cfs.sock. "world": this node's snapshot and what
 * its manager is: {node, state, master, profile, nodes, lapse_ms, snapshot (text of
 * ha/core/model/snapshot.h)}. Questions are answered by who asks, from that: a manager has better
 * to do.
 */
typedef struct CrmSocket CrmSocket;

CrmSocket *crm_socket_new(const char *path, HaHost *host, Crm *crm, GError **error);
void crm_socket_free(CrmSocket *socket);

/**
 * crm_world_ask:
 * @timing: (out): as it is in force there
 *
 * Waits. Returns: (transfer full): the snapshot of this node's manager, with every change that
 * this node showed when it was asked, and with the readiness of each node; NULL with
 *   Q_ERROR_UNREACHABLE: quorate-crmd does not run here
 */
HaWorld *crm_world_ask(HaTiming *timing, GError **error);

/** crm_world_for_admission: the same without the stopped resources that ha_admission() leaves out,
 *  which saves most of the time if there are thousands */
HaWorld *crm_world_for_admission(HaTiming *timing, GError **error);
