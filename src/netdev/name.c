#include "netdev/name.h"
#include <string.h>
#include "netdev/netlink.h"
#include "sdn/core/host.h"

SdnDeviceOwner
netdev_owner(const NetdevLink *link)
{
    return strcmp(link->alias, SDN_ALIAS) == 0 || strcmp(link->alias, SDN_VLAN_BRIDGE_ALIAS) == 0
                   || link->group == SDN_GROUP_CREATING || link->group == SDN_GROUP_REMOVING
                   || sdn_name_is_port(link->name)
               ? SDN_DEVICE_OURS
               : SDN_DEVICE_FOREIGN;
}

bool
netdev_is_vnet(const NetdevLink *link)
{
    return link->is_bridge && strcmp(link->alias, SDN_ALIAS) == 0
           && strchr(link->name, '_') == NULL; /* "vrfbr_ZONE" */
}

SdnName
netdev_name_resolve(const SdnConfig *running, const char *name)
{
    NetdevLink link;

    return sdn_name_resolve(running, name,
                            netdev_link_get(name, &link) ? netdev_owner(&link) : SDN_DEVICE_ABSENT);
}

bool
netdev_name_check_attach(const SdnConfig *running, const char *name, GError **error)
{
    NetdevLink link;

    return (running == NULL && netdev_link_get(name, &link) && netdev_is_vnet(&link))
           || sdn_name_check_attach(name, netdev_name_resolve(running, name), error);
}
