#pragma once
#include "netdev/link.h"
#include "sdn/core/name.h"

SdnDeviceOwner netdev_owner(const NetdevLink *link);

/** netdev_name_resolve: sdn_name_resolve() with the device that this node has now */
SdnName netdev_name_resolve(const SdnConfig *running, const char *name);

/** netdev_name_check_attach: likewise for sdn_name_check_attach().
 *  @running: %NULL if it is unreadable; the vnets that exist then stay usable */
[[nodiscard]] bool netdev_name_check_attach(const SdnConfig *running, const char *name,
                                            GError **error);

/** netdev_is_vnet: by the device alone, without a configuration */
bool netdev_is_vnet(const NetdevLink *link);
