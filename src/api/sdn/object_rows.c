#include "api/sdn/objects.h"

/* The rows of zones, vnets, subnets and controllers. Their options come from sdn/core/schema.c. */

/* clang-format off */
#define PARAM(...) API_PARAM(SdnObjectArgs, __VA_ARGS__)
#define ZONE_ID SDN_PARAM_ID(SdnObjectArgs, id, "zone", "Name of the zone.")
#define VNET_ID SDN_PARAM_ID(SdnObjectArgs, id, "vnet", "Name of the vnet.")
#define CONTROLLER_ID SDN_PARAM_ID(SdnObjectArgs, id, "controller", "Name of the controller.")
#define IN_VNET SDN_PARAM_ID(SdnObjectArgs, vnet, "vnet", "Name of the vnet.")
#define SUBNET_ID IN_VNET, SDN_PARAM_ID(SdnObjectArgs, id, "subnet", "ID of the subnet: ZONE-NETWORK-LENGTH.")
#define ZONE_TYPES API_VALUES("simple", "vlan", "qinq", "vxlan", "evpn", "faucet")
#define CONTROLLER_TYPES API_VALUES("evpn", "bgp", "isis", "faucet")
#define TOKEN SDN_PARAM_TOKEN(SdnObjectArgs)
#define KEYS(table) PARAM(keys, API_SPLICE, .splice = &(const ApiSplice){ .keys = sdn_##table }), TOKEN
#define RANGES PARAM(dhcp_range, API_ARRAY, API_NAME("dhcp-range"), .optional = true, \
                     .doc = "Addresses for NICs, each range as start-address=FIRST,end-address=LAST.")
#define VIEW \
    PARAM(pending, API_BOOLEAN, .optional = true, .doc = "Show the running values and the pending changes."), \
    PARAM(running, API_BOOLEAN, .optional = true, .doc = "Show the running configuration.")
#define EDIT \
    PARAM(delete, API_LIST, .optional = true, .max_length = 4096, .doc = "Options to remove."), \
    PARAM(digest, API_DIGEST, .optional = true, .max_length = 64, .doc = "Refuse if the file no longer has this SHA-1.")
#define COMMON_COLUMNS \
    { "type",    API_STRING, .doc = "Type." }, \
    { "state",   API_STRING, .optional = true, .doc = "With pending=1: new, changed or deleted." }, \
    { "pending", API_OBJECT, .optional = true, .doc = "With pending=1: the new values; a removed option has the value 'deleted'." }, \
    { "digest",  API_STRING, .optional = true, .doc = "SHA-1 of the pending file." }

static const ApiColumn zone_columns[] = {
    { "zone",  API_STRING, .doc = "Name." },
    COMMON_COLUMNS,
    { "nodes", API_STRING, .optional = true, .doc = "Its nodes. The other options appear as they are set." },
    { "ipam",  API_STRING, .optional = true, .doc = "Its IPAM." },
    { 0 },
};
static const ApiColumn vnet_columns[] = {
    { "vnet",  API_STRING, .doc = "Name." },
    COMMON_COLUMNS,
    { "zone",  API_STRING, .optional = true, .doc = "Its zone. The other options appear as they are set." },
    { "alias", API_STRING, .optional = true, .doc = "Free-form description." },
    { 0 },
};
static const ApiColumn subnet_columns[] = {
    { "subnet",  API_STRING, .doc = "ID." },
    COMMON_COLUMNS,
    { "cidr",    API_STRING, .optional = true, .doc = "Network and prefix length." },
    { "vnet",    API_STRING, .optional = true, .doc = "Its vnet. The other options appear as they are set." },
    { "gateway", API_STRING, .optional = true, .doc = "Gateway address." },
    { 0 },
};
static const ApiColumn controller_columns[] = {
    { "controller", API_STRING, .doc = "Name." },
    COMMON_COLUMNS,
    { "peers",      API_STRING, .optional = true, .doc = "Its BGP peers. The other options appear as they are set." },
    { 0 },
};

static const ApiParam zone_list[] = { PARAM(type, API_ENUM, .optional = true, ZONE_TYPES, .doc = "Only zones of this type."), VIEW, { 0 } };
static const ApiParam zone_read[] = { ZONE_ID, VIEW, { 0 } };
static const ApiParam zone_create[] = { ZONE_ID, PARAM(type, API_ENUM, ZONE_TYPES, .doc = "Type of the zone; faucet is not supported."), KEYS(zone_keys), { 0 } };
static const ApiParam zone_update[] = { ZONE_ID, KEYS(zone_keys), EDIT, { 0 } };
static const ApiParam zone_delete[] = { ZONE_ID, TOKEN, { 0 } };

static const ApiParam vnet_list[] = { VIEW, { 0 } };
static const ApiParam vnet_read[] = { VNET_ID, VIEW, { 0 } };
static const ApiParam vnet_create[] = {
    VNET_ID, SDN_PARAM_ID(SdnObjectArgs, zone, "zone", "Zone of the vnet."),
    PARAM(type, API_ENUM, .optional = true, API_VALUES("vnet"), .doc = "Always vnet."), KEYS(vnet_keys), { 0 },
};
static const ApiParam vnet_update[] = { VNET_ID, PARAM(zone, API_STRING, .optional = true, .doc = "Zone of the vnet."), KEYS(vnet_keys), EDIT, { 0 } };
static const ApiParam vnet_delete[] = { VNET_ID, TOKEN, { 0 } };

static const ApiParam subnet_list[] = { IN_VNET, VIEW, { 0 } };
static const ApiParam subnet_read[] = { SUBNET_ID, VIEW, { 0 } };
static const ApiParam subnet_create[] = {
    IN_VNET, PARAM(id, API_STRING, API_NAME("subnet"), .doc = "The network, as ADDRESS/LENGTH."),
    PARAM(type, API_ENUM, .optional = true, API_VALUES("subnet"), .doc = "Always subnet."), RANGES, KEYS(subnet_keys), { 0 },
};
static const ApiParam subnet_update[] = { SUBNET_ID, RANGES, KEYS(subnet_keys), EDIT, { 0 } };
static const ApiParam subnet_delete[] = { SUBNET_ID, TOKEN, { 0 } };

static const ApiParam controller_list[] = { PARAM(type, API_ENUM, .optional = true, CONTROLLER_TYPES, .doc = "Only controllers of this type."), VIEW, { 0 } };
static const ApiParam controller_read[] = { CONTROLLER_ID, VIEW, { 0 } };
static const ApiParam controller_create[] = {
    CONTROLLER_ID, PARAM(type, API_ENUM, CONTROLLER_TYPES, .doc = "Type of the controller; isis and faucet are not supported."), KEYS(controller_keys), { 0 },
};
static const ApiParam controller_update[] = { CONTROLLER_ID, KEYS(controller_keys), EDIT, { 0 } };
static const ApiParam controller_delete[] = { CONTROLLER_ID, TOKEN, { 0 } };

#define ROW(...) &(const ApiMethod){ __VA_ARGS__ }
#define LIST(kind, where, text) \
    ROW(API_GET, where, .doc = (text), .params = kind##_list, .returns = API_ROWS, .columns = kind##_columns, .access = "all+", .run = sdn_object_list)
#define READ(kind, where, who, text) \
    ROW(API_GET, where, .doc = (text), .params = kind##_read, .returns = API_OBJECT, .columns = kind##_columns, .access = (who), .run = sdn_object_read)
#define CHANGE(verb, kind, what, where, who, text) \
    ROW(verb, where, .doc = (text), .params = kind##_##what, .access = (who), SDN_CHANGES, .run = sdn_object_##what)

#define ZONES "/cluster/sdn/zones"
#define VNETS "/cluster/sdn/vnets"
#define SUBNETS VNETS "/{vnet}/subnets"
#define CONTROLLERS "/cluster/sdn/controllers"
#define ON_ZONE "perm(/sdn/zones/{zone}, SDN.Allocate)"
#define ON_CONTROLLERS "perm(/sdn/controllers, SDN.Allocate)"

const ApiMethod *const api_sdn_object_methods[] = {
    LIST(zone, ZONES, "List the zones that the caller may audit or allocate."),
    READ(zone, ZONES "/{zone}", ON_ZONE, "Show a zone."),
    CHANGE(API_POST, zone, create, ZONES, "perm(/sdn/zones, SDN.Allocate)", "Create a zone. Like every change, it is pending until the next apply."),
    CHANGE(API_PUT, zone, update, ZONES "/{zone}", ON_ZONE, "Change a zone."),
    CHANGE(API_DELETE, zone, delete, ZONES "/{zone}", ON_ZONE, "Delete a zone that has no vnets."),

    LIST(vnet, VNETS, "List the vnets that the caller may audit or allocate."),
    READ(vnet, VNETS "/{vnet}", "all+", "Show a vnet. Needs SDN.Audit or SDN.Allocate on /sdn/zones/ZONE/VNET."),
    CHANGE(API_POST, vnet, create, VNETS, ON_ZONE, "Create a vnet."),
    CHANGE(API_PUT, vnet, update, VNETS "/{vnet}", "all+", "Change a vnet. Needs SDN.Allocate on /sdn/zones/ZONE/VNET, and on a new zone."),
    CHANGE(API_DELETE, vnet, delete, VNETS "/{vnet}", "all+", "Delete a vnet that has no subnets. Needs SDN.Allocate on /sdn/zones/ZONE/VNET."),

    LIST(subnet, SUBNETS, "List the subnets of a vnet. Needs SDN.Audit or SDN.Allocate on the vnet."),
    ROW(API_GET, "/cluster/sdn/subnets", .doc = "List the subnets of all vnets that the caller may audit or allocate.", .params = vnet_list,
        .returns = API_ROWS, .columns = subnet_columns, .access = "all+", .run = sdn_object_list),
    READ(subnet, SUBNETS "/{subnet}", "all+", "Show a subnet. Needs SDN.Audit or SDN.Allocate on the vnet."),
    CHANGE(API_POST, subnet, create, SUBNETS, "all+", "Create a subnet. Needs SDN.Allocate on the vnet."),
    CHANGE(API_PUT, subnet, update, SUBNETS "/{subnet}", "all+", "Change a subnet. Needs SDN.Allocate on the vnet."),
    CHANGE(API_DELETE, subnet, delete, SUBNETS "/{subnet}", "all+", "Delete a subnet whose addresses are free. Needs SDN.Allocate on the vnet."),

    LIST(controller, CONTROLLERS, "List the controllers that the caller may audit or allocate."),
    READ(controller, CONTROLLERS "/{controller}", "perm(/sdn/controllers/{controller}, SDN.Allocate)", "Show a controller."),
    CHANGE(API_POST, controller, create, CONTROLLERS, ON_CONTROLLERS, "Create a controller."),
    CHANGE(API_PUT, controller, update, CONTROLLERS "/{controller}", ON_CONTROLLERS, "Change a controller."),
    CHANGE(API_DELETE, controller, delete, CONTROLLERS "/{controller}", ON_CONTROLLERS, "Delete a controller that no zone uses."),
    NULL,
};
/* clang-format on */
