#include <string.h>
#include "api/sdn/sdn_priv.h"
#include "netdev/name.h"

SdnStore *
sdn_api_store(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL ? sdn_store_read(cfs, error) : NULL;
}

const SdnItem *
sdn_api_find(const SdnConfig *config, SdnKind kind, const char *id, GError **error)
{
    const SdnItem *item = sdn_config_find(config, kind, id);

    if (item == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "sdn %s '%s' does not exist", sdn_schema(kind)->noun,
                    id);
    }
    return item;
}

static char *
vnet_path(const char *zone, const char *vnet)
{
    return zone != NULL && vnet != NULL ? g_strdup_printf("/sdn/zones/%s/%s", zone, vnet)
                                        : g_strdup("/sdn/zones");
}

char *
sdn_api_path(const SdnItem *item)
{
    if (item->kind == SDN_SUBNET) {
        g_autofree char *zone = g_strndup(item->id, strcspn(item->id, "-"));
        return vnet_path(zone, sdn_get(item, "vnet"));
    }
    return item->kind == SDN_VNET
               ? vnet_path(sdn_get(item, "zone"), item->id)
               : g_strdup_printf("/sdn/%s/%s", sdn_schema(item->kind)->plural, item->id);
}

bool
sdn_api_may_see(ApiCall *call, const char *path)
{
    return api_may(call, path, "SDN.Audit") || api_may(call, path, "SDN.Allocate");
}

static char *
bridge_path(ApiCall *call, const char *bridge)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(SdnConfig) running = cfs != NULL ? sdn_running_read(cfs, NULL) : NULL;

    /* It is unknown which zone it is in, so the right must hold for all. */
    if (cfs == NULL
        || (running == NULL && netdev_name_resolve(NULL, bridge).kind != SDN_NAME_INTERFACE)) {
        return vnet_path(NULL, NULL);
    }
    const SdnItem *vnet = netdev_name_resolve(running, bridge).vnet;
    return vnet_path(vnet != NULL ? vnet->parent->id : SDN_LOCAL_ZONE, bridge);
}

static bool
check_use(ApiCall *call, const char *path, GError **error)
{
    return api_may(call, path, "SDN.Use") || api_denied(error, path, "SDN.Use");
}

/* Marks the VLANs of @list, such as "5;10-20". */
static void
add_vlans(bool vlans[SDN_VLAN_MAX + 1], const char *list)
{
    g_auto(GStrv) ranges = g_strsplit(list, ";", -1);

    for (char **range = ranges; *range != NULL; range++) {
        char *rest = NULL;
        uint64_t first = g_ascii_strtoull(*range, &rest, 10);
        uint64_t last = *rest == '-' ? g_ascii_strtoull(rest + 1, NULL, 10) : first;

        for (uint64_t vlan = MAX(first, 1); vlan <= MIN(last, SDN_VLAN_MAX); vlan++) {
            vlans[vlan] = true;
        }
    }
}

bool
api_sdn_check_nic(ApiCall *call, const QPropertyString *net, GError **error)
{
    const char *bridge = q_property_get(net, "bridge", NULL);
    int64_t tag = q_property_int(net, "tag", 0);
    bool is_tagged = tag >= 1 && tag <= SDN_VLAN_MAX, vlans[SDN_VLAN_MAX + 1] = { false };

    if (bridge == NULL || api_is_root(call)) {
        return true;
    }
    g_autofree char *path = bridge_path(call, bridge);
    if (!is_tagged && !check_use(call, path, error)) {
        return false;
    }
    vlans[is_tagged ? tag : 0] = true;
    add_vlans(vlans, q_property_get(net, "trunks", ""));
    for (int vlan = 1; vlan <= SDN_VLAN_MAX; vlan++) {
        g_autofree char *below = vlans[vlan] ? g_strdup_printf("%s/%d", path, vlan) : NULL;

        if (below != NULL && !check_use(call, below, error)) {
            return false;
        }
    }
    return true;
}

void
api_sdn_add_vnets(ApiCall *call, JsonArray *rows)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(SdnConfig) running = cfs != NULL ? sdn_running_read(cfs, NULL) : NULL;

    for (guint i = 0; running != NULL && i < running->items[SDN_VNET]->len; i++) {
        const SdnItem *vnet = running->items[SDN_VNET]->pdata[i];
        g_autofree char *path = sdn_api_path(vnet);

        if (vnet->parent == NULL || !sdn_zone_is_on(vnet->parent, call->node)
            || !(api_may(call, path, "SDN.Use") || api_may(call, path, "SDN.Audit"))) {
            continue;
        }
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "iface", vnet->id);
        json_object_set_string_member(row, "type", "vnet");
        json_object_set_int_member(row, "active", 1);
        if (sdn_get(vnet, "alias") != NULL) {
            json_object_set_string_member(row, "comments", sdn_get(vnet, "alias"));
        }
        json_array_add_object_element(rows, row);
    }
}
