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
[[nodiscard]] bool cluster_check_link(const char *name, const char *value, GError **error);

/* clang-format off */
#define CLUSTER_DRY_RUN_PARAM(TYPE) \
    API_PARAM(TYPE, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0", \
              .doc = "Make all checks, and change nothing.")
#define CLUSTER_REPLACE_PARAM(TYPE) \
    API_PARAM(TYPE, replace, API_BOOLEAN, .optional = true, .def = "0", \
              .doc = "Take the place of the dead member of the same name, with its ID, votes, VMs, rules and jobs.")
/* clang-format on */
