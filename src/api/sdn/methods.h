#pragma once
#include "api/method.h"

extern const ApiMethod *const api_sdn_object_methods[];  /* zones, vnets, subnets, controllers */
extern const ApiMethod *const api_sdn_cluster_methods[]; /* apply, rollback, lock, dry run */
extern const ApiMethod *const api_sdn_ipam_methods[];    /* addresses, IPAM and DNS plug-ins */
extern const ApiMethod *const api_sdn_node_methods[];    /* status, and the apply's requests */

/** api_sdn_bridge_path: (transfer full): the permission path of a bridge or vnet */
char *api_sdn_bridge_path(ApiCall *call, const char *bridge);

/** api_sdn_add_vnets: appends this node's vnets that the caller may use or audit to @rows, a list
 *  of network interfaces */
void api_sdn_add_vnets(ApiCall *call, JsonArray *rows);
