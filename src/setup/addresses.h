#pragma once
#include "network/core/state.h"

#define SETUP_BRIDGE "vmbr0"

/* An address of this host. All is borrowed from the state of the network. */
typedef struct {
    const char *text; /* NULL: there is none */
    const char *device;
    QCidr cidr;
    bool is_dynamic; /* from DHCP or a router advertisement */
} SetupAddress;

/** setup_address_find: @text: (nullable) */
SetupAddress setup_address_find(JsonObject *state, const char *text);

/** setup_address_choose: the node's main address. It prefers @resolved (nullable), then the network
 *  of @peer (nullable), IPv4, the bridge, and the device of the default route. */
SetupAddress setup_address_choose(JsonObject *state, const char *resolved, const char *peer);

/** setup_address_others: (transfer full) (element-type SetupAddress): those that are on another
 *  network than @first, and on another Ethernet device that has a carrier */
GArray *setup_address_others(JsonObject *state, const SetupAddress *first);
