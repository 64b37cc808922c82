#pragma once
#include "cfs/client/client.h"

/**
 * activity_describe_absence:
 * @fields: gets the strings "left", the time when the offline @node left the cluster, and "vms",
 *   the VMs that are recorded as running on it. Each is left out if there is none.
 *
 * The run records end when the node returns, so a `node-down` event keeps these for the summary.
 */
void activity_describe_absence(CfsClient *cfs, const char *node, JsonObject *fields);
