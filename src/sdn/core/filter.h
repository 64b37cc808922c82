#pragma once
#include "base/flow.h"
#include "sdn/core/ipam.h"

/* What the firewall needs to know about the running configuration. */

/** sdn_filter_sets: Returns: (transfer full): lower-case name -> GPtrArray of texts, each an
 *  address, a network or a range "A-B" */
GHashTable *sdn_filter_sets(const SdnConfig *running, const SdnIpam *ipam);

/** sdn_filter_set_names: (transfer full): the names of the sets of @vnet */
char **sdn_filter_set_names(const char *vnet);

/** sdn_filter_add_flows: appends what the zones and the controller of @node need to @flows. The
 *  flows of a zone without vnets are optional. */
void sdn_filter_add_flows(const SdnConfig *running, const char *node, GPtrArray *flows);
