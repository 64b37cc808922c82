#pragma once
#include "ops/shutdown/cluster.h"

/* `pvecm shutdown` and its status. These need quorate-cfsd, but no quorum. */

/** shutdown_begin: starts a shutdown, or joins the one in progress; the earlier deadline holds.
 *  @wait_s: how long a missing node is awaited at the next power-on */
bool shutdown_begin(const ShutdownCluster *cluster, const char *user, int64_t timeout_s,
                    int64_t wait_s, GError **error);

/** shutdown_warnings: (transfer full): sentences on what a shutdown could not do now */
JsonArray *shutdown_warnings(const ShutdownCluster *cluster, const GPtrArray *vms,
                             int64_t timeout_s);

/** shutdown_status: (transfer full): the response of GET /cluster/shutdown */
JsonObject *shutdown_status(const ShutdownCluster *cluster);
