#pragma once
#include "base/ip.h"
#include "cfs/client/client.h"

/* The interfaces and addresses of the cluster's nodes. Each node's quorate-netd publishes its own;
 * those of an offline node are the last that it published. */

#define FW_INVENTORY_KEY "interfaces" /* a status key */

/** fw_inventory_text: Returns: (transfer full): this node's value of FW_INVENTORY_KEY: JSON with
 *  `interfaces` (names, without our own devices) and `addresses` ("ADDRESS/LENGTH") */
char *fw_inventory_text(GError **error);

bool fw_node_has_interface(CfsClient *cfs, const char *node, const char *name);

/** fw_node_addresses: Returns: (transfer full) (nullable) (element-type QCidr): each with the
 * length of its network; %NULL if @node has published none */
GArray *fw_node_addresses(CfsClient *cfs, const char *node);
