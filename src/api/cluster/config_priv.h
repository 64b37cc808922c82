#pragma once
#include "api/cluster/config.h"
#include "ops/cluster/membership.h"
#include "ops/cluster/witness.h"

/* link0..link7 as a family's elements: NULL where there is none. */
#define CLUSTER_LINK_PARAM(Args)                                                                   \
    API_PARAM(Args, link, API_FAMILY, .optional = true, API_MAX(COROSYNC_LINKS - 1),               \
              .doc = "Address of this node on the link, and the link's priority (the higher "      \
                     "wins): ADDRESS[,priority=0..255].",                                          \
              .doc_type = "[address=]ADDRESS[,priority=N]", .check = cluster_check_link)
bool cluster_check_link(const char *name, const char *value, GError **error);
