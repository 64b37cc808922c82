#pragma once
#include "sdn/core/config.h"

/* What the name of a network means on a node. Permissions, the firewall and VM starts all decide by
 * this, so that they cannot take one name for different things. */

#define SDN_VLAN_BRIDGE_ALIAS "quorate-vlan" /* of a bridge "vmbr0v5", made for NICs with `tag` */

/* The node's device of that name. */
typedef enum { SDN_DEVICE_ABSENT, SDN_DEVICE_OURS, SDN_DEVICE_FOREIGN } SdnDeviceOwner;

typedef enum {
    SDN_NAME_INTERFACE, /* of the node; it may not exist */
    SDN_NAME_VNET,
    SDN_NAME_INTERNAL, /* a device that Quorate creates for its own use */
    SDN_NAME_CONFLICT, /* both a vnet and an interface of the node */
} SdnNameKind;

typedef struct {
    SdnNameKind kind;
    const SdnItem *vnet; /* of SDN_NAME_VNET and SDN_NAME_CONFLICT; it has a zone */
} SdnName;

/** sdn_name_resolve: @running: (nullable): pending objects give no name a meaning */
SdnName sdn_name_resolve(const SdnConfig *running, const char *name, SdnDeviceOwner owner);

/** sdn_name_is_port: whether @name is that of a VM's tap or of one of its firewall devices */
bool sdn_name_is_port(const char *name);

/** sdn_name_check_attach: Errors: Q_ERROR_INVALID if no NIC may be attached to @name */
[[nodiscard]] bool sdn_name_check_attach(const char *name, SdnName meaning, GError **error);
