#pragma once
#include "api/method.h"
#include "base/property_string.h"

extern const ApiMethod *const api_sdn_object_methods[];  /* zones, vnets, subnets, controllers */
extern const ApiMethod *const api_sdn_cluster_methods[]; /* apply, rollback, lock, dry run */
extern const ApiMethod *const api_sdn_ipam_methods[];    /* addresses, IPAM and DNS plug-ins */
extern const ApiMethod *const api_sdn_node_methods[];    /* status, and the apply's requests */

/** api_sdn_check_nic: whether the caller has SDN.Use for the `netN` value @net: on its bridge or
 *  vnet unless it has a tag, and on each VLAN of `tag` and `trunks` */
[[nodiscard]] bool api_sdn_check_nic(ApiCall *call, const QPropertyString *net, GError **error);

/** api_sdn_add_vnets: appends this node's vnets that the caller may use or audit to @rows, a list
 *  of network interfaces */
void api_sdn_add_vnets(ApiCall *call, JsonArray *rows);
