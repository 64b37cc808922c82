#include "sdn/core/ipam.h"
#include <string.h>
#include "base/json_write.h"
#include "base/sorted.h"

/* The addresses in use of one subnet. */
typedef struct {
    char *zone;
    QCidr network;
    GPtrArray *addresses; /* SdnAddress, sorted */
} Pool;

struct SdnIpam {
    GHashTable *pools; /* the canonical subnet ID -> Pool */
    bool changed;
};

static void
address_free(gpointer data)
{
    SdnAddress *address = data;

    g_free(address->mac);
    g_free(address->hostname);
    g_free(address);
}

static void
pool_free(gpointer data)
{
    Pool *pool = data;

    g_free(pool->zone);
    g_ptr_array_unref(pool->addresses);
    g_free(pool);
}

void
sdn_ipam_free(SdnIpam *ipam)
{
    if (ipam != NULL) {
        g_hash_table_unref(ipam->pools);
        g_free(ipam);
    }
}

bool
sdn_ipam_changed(const SdnIpam *ipam)
{
    return ipam->changed;
}

/* ------------------------------------------------------------------ pools */

static char *
zone_name(const SdnItem *subnet)
{
    return g_strndup(subnet->id, strcspn(subnet->id, "-"));
}

static char *
pool_id(const SdnItem *subnet)
{
    g_autofree char *zone = zone_name(subnet);

    return sdn_subnet_id(zone, &subnet->network);
}

static Pool *
find_pool(const SdnIpam *ipam, const SdnItem *subnet)
{
    g_autofree char *id = pool_id(subnet);

    return g_hash_table_lookup(ipam->pools, id);
}

static Pool *
make_pool(SdnIpam *ipam, const char *zone, const QCidr *network)
{
    g_autofree char *id = sdn_subnet_id(zone, network);
    Pool *pool = g_hash_table_lookup(ipam->pools, id);

    if (pool == NULL) {
        pool = g_new0(Pool, 1);
        *pool = (Pool){ g_strdup(zone), *network, g_ptr_array_new_with_free_func(address_free) };
        g_hash_table_insert(ipam->pools, g_steal_pointer(&id), pool);
        ipam->changed = true;
    }
    return pool;
}

static Pool *
pool_of(SdnIpam *ipam, const SdnItem *subnet)
{
    g_autofree char *zone = zone_name(subnet);

    return make_pool(ipam, zone, &subnet->network);
}

/* @place: (out): of @ip, or where it belongs */
static SdnAddress *
search(const Pool *pool, const QIp *ip, guint *place)
{
    guint low = 0, high = pool->addresses->len;

    while (low < high) {
        guint middle = low + (high - low) / 2;

        if (q_ip_compare(&((SdnAddress *)pool->addresses->pdata[middle])->ip, ip) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *place = low;
    SdnAddress *found = low < pool->addresses->len ? pool->addresses->pdata[low] : NULL;
    return found != NULL && q_ip_compare(&found->ip, ip) == 0 ? found : NULL;
}

static SdnAddress *
address_copy(const SdnAddress *address)
{
    SdnAddress *copy = g_memdup2(address, sizeof *address);

    copy->mac = g_strdup(address->mac);
    copy->hostname = g_strdup(address->hostname);
    return copy;
}

const GPtrArray *
sdn_ipam_addresses(const SdnIpam *ipam, const SdnItem *subnet)
{
    const Pool *pool = find_pool(ipam, subnet);

    return pool != NULL ? pool->addresses : NULL;
}

const SdnAddress *
sdn_ipam_find(const SdnIpam *ipam, const SdnItem *subnet, const QIp *ip)
{
    const Pool *pool = find_pool(ipam, subnet);
    guint place;

    return pool != NULL ? search(pool, ip, &place) : NULL;
}

const SdnAddress *
sdn_ipam_first_user(const SdnIpam *ipam, const SdnItem *subnet)
{
    const GPtrArray *addresses = sdn_ipam_addresses(ipam, subnet);

    for (guint i = 0; addresses != NULL && i < addresses->len; i++) {
        if (!((SdnAddress *)addresses->pdata[i])->gateway) {
            return addresses->pdata[i];
        }
    }
    return NULL;
}

char *
sdn_address_user(const SdnAddress *address)
{
    return address->gateway       ? g_strdup("the gateway")
           : address->vmid != 0   ? g_strdup_printf("VM %u", address->vmid)
           : address->mac != NULL ? g_strdup_printf("MAC address %s", address->mac)
                                  : g_strdup("a reservation");
}

bool
sdn_ipam_add(SdnIpam *ipam, const SdnItem *subnet, const SdnAddress *address, GError **error)
{
    if (!q_cidr_contains(&subnet->network, &address->ip)) {
        return q_set_error(error, Q_ERROR_INVALID, "%s is not inside subnet '%s'",
                           Q_IP_TEXT(&address->ip), subnet->id);
    }
    Pool *pool = pool_of(ipam, subnet);
    guint place;
    const SdnAddress *taken = search(pool, &address->ip, &place);
    if (taken != NULL) {
        g_autofree char *user = sdn_address_user(taken);
        return q_set_error(error, Q_ERROR_EXISTS, "address %s already exists: it is used by %s",
                           Q_IP_TEXT(&address->ip), user);
    }
    g_ptr_array_insert(pool->addresses, (int)place, address_copy(address));
    ipam->changed = true;
    return true;
}

void
sdn_ipam_remove(SdnIpam *ipam, const SdnItem *subnet, const QIp *ip)
{
    Pool *pool = find_pool(ipam, subnet);
    guint place;

    if (pool != NULL && search(pool, ip, &place) != NULL) {
        g_ptr_array_remove_index(pool->addresses, place);
        ipam->changed = true;
    }
}

static bool
has_mac(const SdnAddress *address, const char *mac)
{
    return address->mac != NULL && g_ascii_strcasecmp(address->mac, mac) == 0;
}

/* @vmid: 0: of any VM; otherwise of this VM or of none */
static SdnAddress *
find_mac(const SdnIpam *ipam, const SdnItem *vnet, int family, const char *mac, uint32_t vmid,
         const SdnItem **found_in)
{
    for (guint i = 0; i < vnet->children->len; i++) {
        const SdnItem *subnet = vnet->children->pdata[i];
        const GPtrArray *addresses =
            subnet->network.address.family == family ? sdn_ipam_addresses(ipam, subnet) : NULL;

        for (guint k = 0; addresses != NULL && k < addresses->len; k++) {
            SdnAddress *address = addresses->pdata[k];

            if (has_mac(address, mac)
                && (vmid == 0 || address->vmid == 0 || address->vmid == vmid)) {
                if (found_in != NULL) {
                    *found_in = subnet;
                }
                return address;
            }
        }
    }
    return NULL;
}

const SdnAddress *
sdn_ipam_find_mac(const SdnIpam *ipam, const SdnItem *vnet, int family, const char *mac,
                  const SdnItem **subnet)
{
    return find_mac(ipam, vnet, family, mac, 0, subnet);
}

/* ------------------------------------------------------------------ the file */

static int
compare_addresses(gconstpointer a, gconstpointer b)
{
    return q_ip_compare(&(*(SdnAddress *const *)a)->ip, &(*(SdnAddress *const *)b)->ip);
}

static bool
read_pool(Pool *pool, JsonObject *subnet, GError **error)
{
    JsonObject *ips = q_json_object(subnet, "ips");
    g_autoptr(GList) names = ips != NULL ? json_object_get_members(ips) : NULL;

    for (GList *name = names; name != NULL; name = name->next) {
        JsonObject *entry = q_json_object(ips, name->data);
        SdnAddress address = { 0 };

        if (entry == NULL || !q_ip_parse(name->data, &address.ip)) {
            return q_set_error(error, Q_ERROR_INVALID, "invalid entry '%s'", (char *)name->data);
        }
        address.gateway = q_json_bool(entry, "gateway", false);
        address.vmid = (uint32_t)q_json_int(entry, "vmid", 0);
        address.mac = (char *)q_json_string(entry, "mac", NULL);
        address.hostname = (char *)q_json_string(entry, "hostname", NULL);
        g_ptr_array_add(pool->addresses, address_copy(&address));
    }
    g_ptr_array_sort(pool->addresses, compare_addresses);
    return true;
}

static bool
read_zone(SdnIpam *ipam, const char *zone, JsonObject *object, GError **error)
{
    JsonObject *subnets = object != NULL ? q_json_object(object, "subnets") : NULL;
    g_autoptr(GList) names = subnets != NULL ? json_object_get_members(subnets) : NULL;

    for (GList *name = names; name != NULL; name = name->next) {
        JsonObject *subnet = q_json_object(subnets, name->data);
        QCidr network;

        if (subnet == NULL || !q_cidr_parse(name->data, &network)) {
            return q_set_error(error, Q_ERROR_INVALID, "invalid subnet '%s'", (char *)name->data);
        }
        if (!read_pool(make_pool(ipam, zone, &network), subnet, error)) {
            return false;
        }
    }
    return true;
}

SdnIpam *
sdn_ipam_parse(const char *text, GError **error)
{
    g_autoptr(SdnIpam) ipam = g_new0(SdnIpam, 1);

    ipam->pools = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, pool_free);
    if (text == NULL || text[strspn(text, " \t\r\n")] == '\0') {
        return g_steal_pointer(&ipam);
    }
    g_autoptr(JsonObject) root = q_json_parse_object(text, -1, error);
    JsonObject *zones = root != NULL ? q_json_object(root, "zones") : NULL;
    g_autoptr(GList) names = zones != NULL ? json_object_get_members(zones) : NULL;
    bool is_valid = root != NULL;
    for (GList *name = names; is_valid && name != NULL; name = name->next) {
        is_valid = read_zone(ipam, name->data, q_json_object(zones, name->data), error);
    }
    if (!is_valid) {
        q_prefix_error(error, "cannot read " SDN_IPAM_PATH ": ");
        return NULL;
    }
    ipam->changed = false;
    return g_steal_pointer(&ipam);
}

static JsonObject *
member(JsonObject *parent, const char *name)
{
    if (!json_object_has_member(parent, name)) {
        json_object_set_object_member(parent, name, json_object_new());
    }
    return json_object_get_object_member(parent, name);
}

void
sdn_address_write(const SdnAddress *address, JsonObject *entry)
{
    q_json_set_nonzero(entry, "gateway", (bool)address->gateway);
    q_json_set_nonzero(entry, "vmid", address->vmid);
    q_json_set_optional(entry, "mac", address->mac);
    q_json_set_optional(entry, "hostname", address->hostname);
}

char *
sdn_ipam_text(const SdnIpam *ipam)
{
    g_autoptr(JsonObject) root = json_object_new();
    g_autofree const Pool **pools = q_sorted_values(ipam->pools);
    JsonObject *zones = member(root, "zones");

    for (const Pool **pool = pools; *pool != NULL; pool++) {
        g_autofree char *cidr = sdn_cidr_text(&(*pool)->network);
        JsonObject *ips =
            member(member(member(member(zones, (*pool)->zone), "subnets"), cidr), "ips");

        for (guint i = 0; i < (*pool)->addresses->len; i++) {
            const SdnAddress *address = (*pool)->addresses->pdata[i];
            sdn_address_write(address, member(ips, Q_IP_TEXT(&address->ip)));
        }
    }
    g_autofree char *text = q_json_object_text(root, Q_JSON_COMPACT);
    return g_strconcat(text, "\n", NULL);
}

/* ------------------------------------------------------------------ gateways */

static bool
enter_gateway(SdnIpam *ipam, const SdnItem *subnet, GError **error)
{
    Pool *pool = pool_of(ipam, subnet);
    SdnAddress gateway = { .gateway = true };
    bool has_one = sdn_get_ip(subnet, "gateway", &gateway.ip)
                   && q_cidr_contains(&subnet->network, &gateway.ip);
    bool is_entered = false;

    for (guint i = pool->addresses->len; i-- > 0;) {
        const SdnAddress *address = pool->addresses->pdata[i];

        if (address->gateway && has_one && q_ip_compare(&address->ip, &gateway.ip) == 0) {
            is_entered = true;
        } else if (address->gateway) {
            g_ptr_array_remove_index(pool->addresses, i);
            ipam->changed = true;
        }
    }
    return !has_one || is_entered || sdn_ipam_add(ipam, subnet, &gateway, error)
           || q_prefix_error(error, "subnet '%s': gateway: ", subnet->id);
}

static void
add_pool_ids(GHashTable *ids, const SdnConfig *config)
{
    for (guint i = 0; i < config->items[SDN_SUBNET]->len; i++) {
        g_hash_table_add(ids, pool_id(config->items[SDN_SUBNET]->pdata[i]));
    }
}

bool
sdn_ipam_follow(SdnIpam *ipam, const SdnConfig *pending, const SdnConfig *running, GError **error)
{
    g_autoptr(GHashTable) wanted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) ids = q_sorted_keys(ipam->pools);
    bool done = true;

    add_pool_ids(wanted, pending);
    add_pool_ids(wanted, running);
    for (guint i = 0; i < ids->len; i++) {
        if (!g_hash_table_contains(wanted, ids->pdata[i])) {
            g_hash_table_remove(ipam->pools, ids->pdata[i]);
            ipam->changed = true;
        }
    }
    for (guint i = 0; i < pending->items[SDN_SUBNET]->len; i++) {
        const SdnItem *subnet = pending->items[SDN_SUBNET]->pdata[i];
        const SdnItem *zone = subnet->parent != NULL ? subnet->parent->parent : NULL;

        if (zone != NULL && sdn_zone_has_ipam(zone) && subnet->network.address.family != 0) {
            done = enter_gateway(ipam, subnet, done ? error : NULL) && done;
        }
    }
    return done;
}

/* ------------------------------------------------------------------ NICs */

typedef struct {
    SdnIpam *ipam;
    const SdnConfig *running;
    uint32_t vmid;
    const char *hostname;
    GArray *freed; /* QIp */
} Assignment;

/* @vnet: NULL if the subnet is not running yet */
static bool
is_needed(const SdnAddress *address, const SdnItem *vnet, const GArray *nics)
{
    for (guint i = 0; i < nics->len; i++) {
        const SdnNic *nic = &g_array_index(nics, SdnNic, i);

        if (has_mac(address, nic->mac) && (vnet == NULL || strcmp(vnet->id, nic->bridge) == 0)) {
            return true;
        }
    }
    return false;
}

static void
set_owner(const Assignment *work, SdnAddress *address)
{
    if (address->vmid != work->vmid || g_strcmp0(address->hostname, work->hostname) != 0) {
        address->vmid = work->vmid;
        g_free(address->hostname);
        address->hostname = g_strdup(work->hostname);
        work->ipam->changed = true;
    }
}

static void
free_unneeded(const Assignment *work, const GArray *nics)
{
    g_autoptr(GPtrArray) ids = q_sorted_keys(work->ipam->pools);

    for (guint i = 0; i < ids->len; i++) {
        Pool *pool = g_hash_table_lookup(work->ipam->pools, ids->pdata[i]);
        const SdnItem *subnet = sdn_config_find(work->running, SDN_SUBNET, ids->pdata[i]);

        for (guint k = pool->addresses->len; k-- > 0;) {
            SdnAddress *address = pool->addresses->pdata[k];

            if (address->vmid != work->vmid) {
                continue;
            }
            if (is_needed(address, subnet != NULL ? subnet->parent : NULL, nics)) {
                set_owner(work, address);
                continue;
            }
            g_array_append_val(work->freed, address->ip);
            g_ptr_array_remove_index(pool->addresses, k);
            work->ipam->changed = true;
        }
    }
}

bool
sdn_subnet_is_for_hosts(const SdnItem *subnet, const QIp *ip)
{
    QIp last = q_cidr_last(&subnet->network), gateway;
    bool is_tiny = subnet->network.length + 1 >= q_ip_bits(ip);

    return (is_tiny
            || (q_ip_compare(ip, &subnet->network.address) != 0
                && (ip->family == 6 || q_ip_compare(ip, &last) != 0)))
           && !(sdn_get_ip(subnet, "gateway", &gateway) && q_ip_compare(ip, &gateway) == 0);
}

static bool
is_free(const Pool *pool, const SdnItem *subnet, const QIp *ip)
{
    guint place;

    return search(pool, ip, &place) == NULL && sdn_subnet_is_for_hosts(subnet, ip);
}

/* @wanted: NULL: the lowest free address */
static bool
find_free(SdnIpam *ipam, const SdnItem *subnet, const QIp *wanted, QIp *found)
{
    g_autoptr(GArray) ranges = sdn_get_ranges(subnet);
    const Pool *pool = pool_of(ipam, subnet);

    if (ranges->len == 0) {
        SdnRange whole = { subnet->network.address, q_cidr_last(&subnet->network) };
        g_array_append_val(ranges, whole);
    }
    for (guint i = 0; i < ranges->len; i++) {
        const SdnRange *range = &g_array_index(ranges, SdnRange, i);

        *found = wanted != NULL ? *wanted : range->first;
        while (q_ip_compare(found, &range->first) >= 0 && q_ip_compare(found, &range->last) <= 0
               && q_cidr_contains(&subnet->network, found)) {
            if (is_free(pool, subnet, found)) {
                return true;
            }
            if (wanted != NULL || !q_ip_increment(found)) {
                break;
            }
        }
    }
    return false;
}

static int
compare_subnets(gconstpointer a, gconstpointer b)
{
    return q_cidr_compare(&(*(SdnItem *const *)a)->network, &(*(SdnItem *const *)b)->network);
}

static bool
allocate(const Assignment *work, const SdnItem *vnet, int family, const SdnNic *nic, GError **error)
{
    g_autoptr(GPtrArray) subnets = g_ptr_array_new();
    SdnAddress address = { .vmid = work->vmid,
                           .mac = (char *)nic->mac,
                           .hostname = (char *)work->hostname };

    for (guint i = 0; i < vnet->children->len; i++) {
        if (((SdnItem *)vnet->children->pdata[i])->network.address.family == family) {
            g_ptr_array_add(subnets, vnet->children->pdata[i]);
        }
    }
    g_ptr_array_sort(subnets, compare_subnets);
    for (guint choice = 0; choice <= work->freed->len; choice++) {
        const QIp *wanted =
            choice < work->freed->len ? &g_array_index(work->freed, QIp, choice) : NULL;

        for (guint i = 0; i < subnets->len; i++) {
            if (find_free(work->ipam, subnets->pdata[i], wanted, &address.ip)) {
                return sdn_ipam_add(work->ipam, subnets->pdata[i], &address, error);
            }
        }
    }
    return subnets->len == 0
           || q_set_error(error, Q_ERROR_FULL,
                          "%s: vnet '%s' has no free IPv%d address: extend its DHCP range, or free "
                          "an address",
                          nic->key, vnet->id, family);
}

void
sdn_ipam_hand_over(SdnIpam *ipam, const SdnItem *vnet, const char *mac, uint32_t from, uint32_t to,
                   const char *hostname)
{
    Assignment work = { .ipam = ipam, .vmid = to, .hostname = hostname };

    for (int family = 4; family <= 6; family += 2) {
        SdnAddress *address = find_mac(ipam, vnet, family, mac, from, NULL);

        if (address != NULL && address->vmid == from
            && find_mac(ipam, vnet, family, mac, to, NULL) == NULL) {
            set_owner(&work, address);
        }
    }
}

bool
sdn_ipam_assign(SdnIpam *ipam, const SdnConfig *running, uint32_t vmid, const char *hostname,
                const GArray *nics, GError **error)
{
    g_autoptr(GArray) freed = g_array_new(FALSE, FALSE, sizeof(QIp));
    Assignment work = { ipam, running, vmid, hostname, freed };
    bool done = true;

    free_unneeded(&work, nics);
    for (guint i = 0; i < nics->len; i++) {
        const SdnNic *nic = &g_array_index(nics, SdnNic, i);
        const SdnItem *vnet = sdn_config_find(running, SDN_VNET, nic->bridge);

        if (vnet == NULL || vnet->parent == NULL || !sdn_zone_has_ipam(vnet->parent)) {
            continue;
        }
        for (int family = 4; family <= 6; family += 2) {
            SdnAddress *own = find_mac(ipam, vnet, family, nic->mac, vmid, NULL);

            if (own != NULL) {
                set_owner(&work, own);
            } else if (nic->allocate && sdn_zone_has_dhcp(vnet->parent)
                       && find_mac(ipam, vnet, family, nic->mac, 0, NULL) == NULL) {
                done = allocate(&work, vnet, family, nic, done ? error : NULL) && done;
            }
        }
    }
    return done;
}
