#include <string.h>
#include "api/sdn/sdn_priv.h"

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

bool
sdn_api_denied(GError **error, const char *path, const char *privileges)
{
    return q_set_error(error, Q_ERROR_DENIED, "Permission check failed (%s, %s)", path, privileges);
}

char *
api_sdn_bridge_path(ApiCall *call, const char *bridge)
{
    CfsClient *cfs = api_is_root(call) ? NULL : api_cfs(call, NULL);
    g_autofree char *zone = cfs != NULL ? sdn_zone_of(cfs, bridge) : NULL;

    /* Without cfsd it is unknown which zone it is in, so the right must hold for all. */
    return cfs == NULL ? vnet_path(NULL, NULL)
                       : vnet_path(zone != NULL ? zone : SDN_LOCAL_ZONE, bridge);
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
