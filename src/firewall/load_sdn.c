#include "firewall/load_sdn.h"
#include <string.h>
#include "base/property_string.h"
#include "firewall/core/devices.h"
#include "firewall/load_flows.h"
#include "netdev/name.h"
#include "sdn/core/filter.h"
#include "sdn/core/plan.h"

static_assert(SDN_FIREWALL_LINK_GROUP == FW_GROUP_BRIDGE);

static void
add_set(gpointer name, gpointer texts, gpointer sets)
{
    const GPtrArray *entries = texts;
    GArray *prefixes = fw_prefixes_new();

    for (guint i = 0; i < entries->len; i++) {
        fw_prefixes_add(prefixes, entries->pdata[i]);
    }
    g_hash_table_insert(sets, g_strdup(name), prefixes);
}

/* @running: (transfer full) */
static void
set_flows(FwInputs *inputs, SdnConfig *running)
{
    g_autoptr(FlowSources) sources = flow_sources_new(inputs->node);

    sources->sdn = running;
    fw_flow_sources_read_resolver(sources);
    g_autoptr(GPtrArray) flows = flows_required(sources, inputs->node);
    flows_replace(inputs->flows, FLOW_KIND(FLOW_SDN), flows);
}

static void
add_addresses(FwInputs *inputs, const GPtrArray *addresses)
{
    for (guint i = 0; addresses != NULL && i < addresses->len; i++) {
        const SdnAddress *from = addresses->pdata[i];
        FwSdnAddress address = { .vmid = from->vmid, .address = from->ip };

        if (from->mac != NULL && sdn_mac_parse(from->mac, address.mac)) {
            g_array_append_val(inputs->sdn_addresses, address);
        }
    }
}

static void
add_vnet(FwInputs *inputs, const SdnItem *item)
{
    FwVnetConfig *vnet = fw_inputs_add_vnet(inputs, item->id);

    g_strlcpy(vnet->zone, item->parent->id, sizeof vnet->zone);
    vnet->is_evpn = sdn_is(item->parent, "evpn");
    vnet->is_routed = sdn_is(item->parent, "simple evpn");
    for (guint i = 0; vnet->is_routed && i < item->children->len; i++) {
        const SdnItem *subnet = item->children->pdata[i];

        if (sdn_get_bool(subnet, "snat")) {
            g_array_append_val(vnet->snat, subnet->network);
        }
    }
}

static void
set_vnets(FwInputs *inputs, const SdnConfig *running)
{
    g_hash_table_remove_all(inputs->vnets);
    inputs->has_name_conflict = false;
    for (guint i = 0; i < running->items[SDN_VNET]->len; i++) {
        const SdnItem *item = running->items[SDN_VNET]->pdata[i];
        SdnNameKind kind = netdev_name_resolve(running, item->id).kind;

        if (kind == SDN_NAME_VNET) {
            add_vnet(inputs, item);
        }
        inputs->has_name_conflict |= kind == SDN_NAME_CONFLICT;
    }
}

/* The bridges outlive an unreadable configuration, and must keep their rules. */
static void
add_existing_vnets(FwInputs *inputs)
{
    g_autoptr(GArray) links = netdev_links_read(NULL);

    for (guint i = 0; links != NULL && i < links->len; i++) {
        const NetdevLink *link = &g_array_index(links, NetdevLink, i);

        if (netdev_is_vnet(link) && !g_hash_table_contains(inputs->vnets, link->name)) {
            fw_inputs_add_vnet(inputs, link->name);
        }
    }
}

/* @text: (out): NULL if there is no such file */
static bool
read_text(CfsClient *cfs, const char *path, char **text, GError **error)
{
    g_autoptr(GError) cause = NULL;

    *text = cfs_read(cfs, path, NULL, NULL, &cause);
    if (*text == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return false;
    }
    return true;
}

bool
fw_load_sdn(FwInputs *inputs, CfsClient *cfs, GError **error)
{
    g_autofree char *running_text = NULL, *ipam_text = NULL;

    if (!read_text(cfs, SDN_RUNNING_PATH, &running_text, error)
        || !read_text(cfs, SDN_IPAM_PATH, &ipam_text, error)) {
        return false;
    }
    fw_load_sdn_texts(inputs, running_text, ipam_text);
    return true;
}

void
fw_load_sdn_texts(FwInputs *inputs, const char *running_text, const char *ipam_text)
{
    g_autoptr(SdnConfig) running = sdn_config_parse_running(running_text, NULL);
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(ipam_text, NULL);

    if (running != NULL) {
        set_vnets(inputs, running);
    } else {
        add_existing_vnets(inputs);
    }
    if (running == NULL || (ipam == NULL && inputs->sdn_addresses->len > 0)) {
        return;
    }
    ipam = ipam != NULL ? ipam : sdn_ipam_parse(NULL, NULL);
    g_autoptr(GHashTable) sets = sdn_filter_sets(running, ipam);
    g_hash_table_remove_all(inputs->sdn_sets);
    g_array_set_size(inputs->sdn_addresses, 0);
    g_hash_table_foreach(sets, add_set, inputs->sdn_sets);
    for (guint i = 0; i < running->items[SDN_SUBNET]->len; i++) {
        add_addresses(inputs, sdn_ipam_addresses(ipam, running->items[SDN_SUBNET]->pdata[i]));
    }
    set_flows(inputs, g_steal_pointer(&running));
}

bool
fw_load_sdn_reads(const char *path)
{
    return q_is_word_of(SDN_DIR " " SDN_RUNNING_PATH " " SDN_IPAM_PATH, path);
}
