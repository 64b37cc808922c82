#include <string.h>
#include "api/sdn/sdn_priv.h"

/* The addresses of the built-in IPAM, and the plug-ins, of which only that one exists. */

#define BUILT_IN "pve"

typedef struct {
    char *id, *type, *lock_token;
    char *vnet, *zone, *ip, *mac;
    uint32_t vmid;
    GHashTable *options;
} Args;

/* ------------------------------------------------------------------ plug-ins */

static bool
is_dns(const ApiCall *call)
{
    return strstr(call->method->path, "/dns") != NULL;
}

static JsonObject *
built_in_row(void)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "ipam", BUILT_IN);
    json_object_set_string_member(row, "type", BUILT_IN);
    return row;
}

static JsonNode *
plugins_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    JsonArray *rows = json_array_new();

    if (!is_dns(call) && (args->type == NULL || strcmp(args->type, BUILT_IN) == 0)
        && sdn_api_may_see(call, "/sdn/ipams/" BUILT_IN)) {
        json_array_add_object_element(rows, built_in_row());
    }
    return q_json_node_array(rows);
}

static bool
check_built_in(const ApiCall *call, const Args *args, GError **error)
{
    return (!is_dns(call) && strcmp(args->id, BUILT_IN) == 0)
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "sdn %s '%s' does not exist: %s are not supported",
                          is_dns(call) ? "dns" : "ipam", args->id,
                          is_dns(call) ? "DNS plug-ins" : "external IPAMs");
}

static JsonNode *
plugin_run(ApiCall *call, const void *data, GError **error)
{
    return check_built_in(call, data, error) ? q_json_node_object(built_in_row()) : NULL;
}

static JsonNode *
refuse_run(ApiCall *call, const void *data, GError **error)
{
    q_set_error(error, Q_ERROR_UNSUPPORTED, "%s",
                is_dns(call) ? "DNS plug-ins (powerdns) are not supported"
                             : "external IPAMs (netbox, phpipam) are not supported; the built-in "
                               "IPAM '" BUILT_IN "' always exists and has no options");
    return NULL;
}

/* Taken so that the refusal names the feature, and not an unknown parameter. */
#define PLUGIN_KEY(name, KIND)                                                                     \
    {                                                                                              \
        name, KIND, .secret = true, .doc = "Not supported."                                        \
    }
static const QKey plugin_keys[] = {
    PLUGIN_KEY("url", Q_KEY_STRING),
    PLUGIN_KEY("token", Q_KEY_STRING),
    PLUGIN_KEY("key", Q_KEY_STRING),
    PLUGIN_KEY("fingerprint", Q_KEY_STRING),
    PLUGIN_KEY("delete", Q_KEY_STRING),
    PLUGIN_KEY("digest", Q_KEY_STRING),
    PLUGIN_KEY("section", Q_KEY_INT),
    PLUGIN_KEY("reversemaskv6", Q_KEY_INT),
    PLUGIN_KEY("reversev6mask", Q_KEY_INT),
    PLUGIN_KEY("ttl", Q_KEY_INT),
    { 0 },
};

/* ------------------------------------------------------------------ the list of addresses */

static JsonObject *
address_row(const SdnItem *subnet, const SdnAddress *address)
{
    g_autofree char *cidr = sdn_cidr_text(&subnet->network);
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "zone", subnet->parent->parent->id);
    json_object_set_string_member(row, "vnet", subnet->parent->id);
    json_object_set_string_member(row, "subnet", cidr);
    json_object_set_string_member(row, "ip", Q_IP_TEXT(&address->ip));
    sdn_address_write(address, row);
    return row;
}

/* @except: (nullable): its subnets are listed already */
static void
add_addresses(ApiCall *call, const SdnIpam *ipam, const SdnConfig *config, const SdnConfig *except,
              JsonArray *rows)
{
    for (guint i = 0; i < config->items[SDN_SUBNET]->len; i++) {
        const SdnItem *subnet = config->items[SDN_SUBNET]->pdata[i];
        const GPtrArray *addresses = sdn_ipam_addresses(ipam, subnet);
        g_autofree char *path = sdn_api_path(subnet);

        if (addresses == NULL || subnet->parent == NULL || subnet->parent->parent == NULL
            || (except != NULL && sdn_config_find(except, SDN_SUBNET, subnet->id) != NULL)
            || !sdn_api_may_see(call, path)) {
            continue;
        }
        for (guint k = 0; k < addresses->len; k++) {
            json_array_add_object_element(rows, address_row(subnet, addresses->pdata[k]));
        }
    }
}

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(SdnStore) store =
        check_built_in(call, data, error) ? sdn_api_store(call, error) : NULL;

    if (store == NULL || sdn_store_ipam(store, error) == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    add_addresses(call, store->ipam, store->running, NULL, rows);
    add_addresses(call, store->ipam, store->pending, store->running, rows);
    return q_json_node_array(rows);
}

/* ------------------------------------------------------------------ single addresses */

/* The zone is part of the permission path, so it must be the vnet's own. */
static const SdnItem *
subnet_with(const SdnConfig *config, const Args *args, const QIp *ip)
{
    const SdnItem *vnet = sdn_config_find(config, SDN_VNET, args->vnet);

    if (vnet == NULL || vnet->parent == NULL || strcmp(vnet->parent->id, args->zone) != 0) {
        return NULL;
    }
    for (guint i = 0; i < vnet->children->len; i++) {
        if (q_cidr_contains(&((SdnItem *)vnet->children->pdata[i])->network, ip)) {
            return vnet->children->pdata[i];
        }
    }
    return NULL;
}

static const SdnItem *
find_subnet(const SdnStore *store, const Args *args, const QIp *ip, GError **error)
{
    const SdnItem *subnet = subnet_with(store->running, args, ip);

    subnet = subnet != NULL ? subnet : subnet_with(store->pending, args, ip);
    if (subnet == NULL) {
        api_blame(error, "ip", "%s is in no subnet of a vnet '%s' in zone '%s'", args->ip,
                  args->vnet, args->zone);
    } else if (!sdn_zone_has_ipam(subnet->parent->parent)) {
        api_blame(error, "zone", "zone '%s' has no IPAM: set its option ipam to '" BUILT_IN "'",
                  args->zone);
        return NULL;
    }
    return subnet;
}

static bool
add_address(SdnIpam *ipam, const SdnItem *subnet, const SdnAddress *address, GError **error)
{
    const SdnAddress *other =
        address->mac != NULL
            ? sdn_ipam_find_mac(ipam, subnet->parent, address->ip.family, address->mac, NULL)
            : NULL;

    if (other != NULL && q_ip_compare(&other->ip, &address->ip) != 0) {
        return api_blame(error, "mac", "%s already has address %s on this vnet: change it with PUT",
                         address->mac, Q_IP_TEXT(&other->ip));
    }
    if (sdn_ipam_find(ipam, subnet, &address->ip) == NULL
        && !sdn_subnet_is_for_hosts(subnet, &address->ip)) {
        return api_blame(error, "ip", "%s is the gateway, network or broadcast address",
                         Q_IP_TEXT(&address->ip));
    }
    return sdn_ipam_add(ipam, subnet, address, error);
}

/* Moves the entry of the MAC address to the given address, or else changes that address's entry. */
static bool
change_address(SdnIpam *ipam, const SdnItem *subnet, SdnAddress address, GError **error)
{
    const SdnItem *from = subnet;
    const SdnAddress *old =
        address.mac != NULL
            ? sdn_ipam_find_mac(ipam, subnet->parent, address.ip.family, address.mac, &from)
            : NULL;

    old = old != NULL ? old : sdn_ipam_find(ipam, subnet, &address.ip);
    if (old == NULL || old->gateway) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "cannot change address %s: neither it nor the MAC address has an entry",
                           Q_IP_TEXT(&address.ip));
    }
    QIp old_ip = old->ip;
    bool keeps_owner = address.vmid == 0 || address.vmid == old->vmid;
    g_autofree char *mac = g_strdup(address.mac != NULL ? address.mac : old->mac);
    g_autofree char *hostname = keeps_owner ? g_strdup(old->hostname) : NULL;
    address =
        (SdnAddress){ address.ip, false, keeps_owner ? old->vmid : address.vmid, mac, hostname };
    sdn_ipam_remove(ipam, from, &old_ip);
    return add_address(ipam, subnet, &address, error);
}

static bool
remove_address(SdnIpam *ipam, const SdnItem *subnet, const SdnAddress *address, GError **error)
{
    const SdnAddress *old = sdn_ipam_find(ipam, subnet, &address->ip);

    if (old == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "address %s does not exist in the IPAM",
                           Q_IP_TEXT(&address->ip));
    }
    if (old->gateway) {
        return api_blame(error, "ip", "%s is the gateway: change subnet '%s' instead",
                         Q_IP_TEXT(&address->ip), subnet->id);
    }
    if (address->mac != NULL && old->mac != NULL
        && g_ascii_strcasecmp(address->mac, old->mac) != 0) {
        return api_blame(error, "mac", "address %s belongs to %s", Q_IP_TEXT(&address->ip),
                         old->mac);
    }
    sdn_ipam_remove(ipam, subnet, &address->ip);
    return true;
}

static JsonNode *
address_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autoptr(SdnStore) store = sdn_api_store(call, error);
    g_autofree char *mac = args->mac != NULL ? g_ascii_strup(args->mac, -1) : NULL;
    SdnAddress address = { .vmid = args->vmid, .mac = mac };
    ApiVerb verb = call->method->verb;

    q_ip_parse(args->ip, &address.ip);
    const SdnItem *subnet = store != NULL ? find_subnet(store, args, &address.ip, error) : NULL;
    SdnIpam *ipam = subnet != NULL ? sdn_store_ipam(store, error) : NULL;
    bool done = ipam != NULL
                && (verb == API_POST  ? add_address(ipam, subnet, &address, error)
                    : verb == API_PUT ? change_address(ipam, subnet, address, error)
                                      : remove_address(ipam, subnet, &address, error));
    CfsTxn *txn = done ? sdn_store_begin(store, error) : NULL;
    return txn != NULL && cfs_txn_commit(store->cfs, txn, NULL, error) ? q_json_node_null() : NULL;
}

/* ------------------------------------------------------------------ the rows */

static const ApiSplice options = { .keys = plugin_keys };

/* clang-format off */
#define IPAM_ID SDN_PARAM_ID(Args, id, "ipam", "Name of the IPAM: " BUILT_IN ".")
#define DNS_ID SDN_PARAM_ID(Args, id, "dns", "Name of the DNS plug-in.")
#define IPAM_TYPE API_PARAM(Args, type, API_ENUM, .optional = true, API_VALUES("pve", "netbox", "phpipam"), .doc = "Type of IPAM.")
#define DNS_TYPE API_PARAM(Args, type, API_ENUM, .optional = true, API_VALUES("powerdns"), .doc = "Type of DNS plug-in.")
#define OPTIONS API_PARAM(Args, options, API_SPLICE, .splice = &options), SDN_PARAM_TOKEN(Args)
#define ADDRESS \
    SDN_PARAM_ID(Args, vnet, "vnet", "Name of the vnet."), SDN_PARAM_ID(Args, zone, "zone", "Zone of the vnet."), \
    API_PARAM(Args, ip, API_STRING, .format = "ip", .doc = "The IP address."), \
    API_PARAM(Args, mac, API_STRING, .optional = true, .format = "mac-addr", .doc = "The MAC address that DHCP gives it to.")

static const ApiParam ipam_list[] = { IPAM_TYPE, { 0 } }, ipam_one[] = { IPAM_ID, { 0 } };
static const ApiParam ipam_change[] = { IPAM_ID, IPAM_TYPE, OPTIONS, { 0 } };
static const ApiParam dns_list[] = { DNS_TYPE, { 0 } }, dns_one[] = { DNS_ID, { 0 } };
static const ApiParam dns_change[] = { DNS_ID, DNS_TYPE, OPTIONS, { 0 } };
static const ApiParam address_params[] = { ADDRESS, { 0 } };
static const ApiParam address_change[] = { ADDRESS, API_PARAM(Args, vmid, API_VMID, .optional = true, .doc = "The VM that has it."), { 0 } };

static const ApiColumn ipam_columns[] = { { "ipam", API_STRING, .doc = "Name." }, { "type", API_STRING, .doc = "Type." }, { 0 } };
static const ApiColumn dns_columns[] = { { "dns", API_STRING, .doc = "Name." }, { "type", API_STRING, .doc = "Type." }, { 0 } };
static const ApiColumn address_columns[] = {
    { "zone",     API_STRING,  .doc = "Zone." },
    { "vnet",     API_STRING,  .doc = "Vnet." },
    { "subnet",   API_STRING,  .doc = "Network and prefix length." },
    { "ip",       API_STRING,  .doc = "The address." },
    { "gateway",  API_BOOLEAN, .optional = true, .doc = "It is the subnet's gateway." },
    { "vmid",     API_VMID,    .optional = true, .doc = "The VM that has it." },
    { "hostname", API_STRING,  .optional = true, .doc = "Name of that VM." },
    { "mac",      API_STRING,  .optional = true, .doc = "The MAC address that DHCP gives it to." },
    { 0 },
};

#define ROW(...) &(const ApiMethod){ __VA_ARGS__ }
#define REFUSED(verb, where, table, who) ROW(verb, where, .doc = "Not supported.", .params = (table), .access = (who), .run = refuse_run)
#define CHANGE(verb, table, text) \
    ROW(verb, "/cluster/sdn/vnets/{vnet}/ips", .doc = (text), .params = (table), .access = "perm(/sdn/zones/{zone}/{vnet}, SDN.Allocate)", \
        SDN_CHANGES, .run = address_run)
#define ON_IPAMS "perm(/sdn/ipams, SDN.Allocate)"
#define ON_DNS "perm(/sdn/dns, SDN.Allocate)"

const ApiMethod *const api_sdn_ipam_methods[] = {
    ROW(API_GET, "/cluster/sdn/ipams", .doc = "List the IPAMs: only the built-in one.", .params = ipam_list,
        .returns = API_ROWS, .columns = ipam_columns, .access = "all+", .run = plugins_run),
    ROW(API_GET, "/cluster/sdn/ipams/{ipam}", .doc = "Show an IPAM.", .params = ipam_one,
        .returns = API_OBJECT, .columns = ipam_columns, .access = "perm(/sdn/ipams/{ipam}, SDN.Allocate)", .run = plugin_run),
    ROW(API_GET, "/cluster/sdn/ipams/{ipam}/status", .doc = "List the addresses in use on the vnets that the caller may audit or allocate.",
        .params = ipam_one, .returns = API_ROWS, .columns = address_columns, .access = "all+", .run = status_run),
    REFUSED(API_POST, "/cluster/sdn/ipams", ipam_change, ON_IPAMS),
    REFUSED(API_PUT, "/cluster/sdn/ipams/{ipam}", ipam_change, ON_IPAMS),
    REFUSED(API_DELETE, "/cluster/sdn/ipams/{ipam}", ipam_change, ON_IPAMS),

    ROW(API_GET, "/cluster/sdn/dns", .doc = "List the DNS plug-ins: there are none.", .params = dns_list,
        .returns = API_ROWS, .columns = dns_columns, .access = "all", .run = plugins_run),
    ROW(API_GET, "/cluster/sdn/dns/{dns}", .doc = "Not supported.", .params = dns_one,
        .returns = API_OBJECT, .columns = dns_columns, .access = "perm(/sdn/dns/{dns}, SDN.Allocate)", .run = plugin_run),
    REFUSED(API_POST, "/cluster/sdn/dns", dns_change, ON_DNS),
    REFUSED(API_PUT, "/cluster/sdn/dns/{dns}", dns_change, ON_DNS),
    REFUSED(API_DELETE, "/cluster/sdn/dns/{dns}", dns_change, ON_DNS),

    CHANGE(API_POST, address_params, "Reserve an address. A NIC with that MAC address gets it."),
    CHANGE(API_PUT, address_change, "Give a MAC address another IP address, or an IP address another owner."),
    CHANGE(API_DELETE, address_params, "Free an address."),
    NULL,
};
/* clang-format on */
