#pragma once
#include "sdn/core/steps.h"

/* This node's network devices, read and changed over rtnetlink. */

/** sdn_kernel_read: Returns: (transfer full): the devices, addresses and routes */
SdnHost *sdn_kernel_read(const char *node, const char *cluster, GError **error);

/** sdn_kernel_lacks: which of @kinds (bits of SdnLinkKind) the kernel cannot create. Asking loads
 *  their modules, and creates nothing. */
unsigned sdn_kernel_lacks(unsigned kinds);

/** sdn_kernel_routes: Returns: (transfer full): the routes of @table, as rows with `ip`, `metric`,
 *  `protocol` and `nexthops` */
JsonArray *sdn_kernel_routes(uint32_t table, GError **error);

/** sdn_kernel_apply: takes @steps. If one fails, its owner gets a fault in @plan, and its other
 *  steps are skipped, like those of owners that have one already.
 *  Returns: the number of steps that were taken */
guint sdn_kernel_apply(SdnPlan *plan, const GArray *steps);

int sdn_kernel_read_sysctl(const char *path); /* -1 if it cannot be read */
bool sdn_kernel_write_sysctl(const char *path, int value, GError **error);

/** sdn_kernel_set_port: sets the flags of a bridge's port.
 *  @mac: (nullable): gets a static forwarding entry to it */
bool sdn_kernel_set_port(const char *port, SdnPortFlags flags, const uint8_t *mac, GError **error);
