#pragma once
#include "ops/ops.h"
#include "sdn/store.h"

/* The checks of an apply that need no node's kernel. */

/** sdn_check_pending: checks the pending files, the IPAM, the VMs and the firewall. Warnings go to
 *  the log. @objections: (element-type utf8): gets the reasons against the apply */
[[nodiscard]] bool sdn_check_pending(Ops *ops, SdnStore *store, GPtrArray *objections,
                                     GError **error);

/** sdn_check_sets_unused: Errors: Q_ERROR_BUSY if a firewall rule uses a set of one of @vnets
 *  (element-type SdnItem) */
[[nodiscard]] bool sdn_check_sets_unused(CfsClient *cfs, const GPtrArray *vnets, GError **error);

/** sdn_check_subnet_unused: Errors: Q_ERROR_BUSY if it has an address other than its gateway */
[[nodiscard]] bool sdn_check_subnet_unused(const SdnIpam *ipam, const SdnItem *subnet,
                                           GError **error);
