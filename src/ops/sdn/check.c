#include "ops/sdn/check.h"
#include <string.h>
#include "firewall/core/references.h"
#include "firewall/load.h"
#include "guest/operation/addresses.h"
#include "ops/ha/files.h"
#include "sdn/core/filter.h"
#include "sdn/core/validate.h"

static void
object(GPtrArray *objections, GError *error)
{
    g_ptr_array_add(objections, g_strdup(error->message));
    g_error_free(error);
}

/* ------------------------------------------------------------------ the files */

/* An unsupported object is applied with the status `error`, unless it works today. */
static void
check_files(Ops *ops, const SdnStore *store, GPtrArray *objections)
{
    g_autoptr(GPtrArray) faults = sdn_validate(store->pending), old = sdn_validate(store->running);
    g_autoptr(GHashTable) known = sdn_faults_texts(old);

    for (guint i = 0; i < faults->len; i++) {
        const SdnFault *fault = faults->pdata[i];
        bool is_new_object =
            fault->item != NULL
            && sdn_config_find(store->running, fault->item->kind, fault->item->id) == NULL;

        if (fault->level == SDN_FAULT_IGNORED || g_hash_table_contains(known, fault->text)
            || (fault->level == SDN_FAULT_UNSUPPORTED && is_new_object)) {
            ops_warn(ops, "%s", fault->text);
        } else {
            g_ptr_array_add(objections, g_strdup(fault->text));
        }
    }
}

static bool
check_node_names(Ops *ops, const SdnStore *store, GError **error)
{
    g_autoptr(GPtrArray) members = ha_cluster_nodes(store->cfs, NULL, error);
    const GPtrArray *zones = store->pending->items[SDN_ZONE];

    for (guint i = 0; members != NULL && i < 2 * zones->len; i++) {
        const SdnItem *zone = zones->pdata[i / 2];
        const char *key = i % 2 == 0 ? "nodes" : "exitnodes", *list = sdn_get(zone, key);
        g_auto(GStrv) nodes = q_split_list(list != NULL ? list : "");

        for (char **node = nodes; *node != NULL; node++) {
            if (!g_ptr_array_find_with_equal_func(members, *node, g_str_equal, NULL)) {
                ops_warn(ops, "zone '%s': %s: '%s' is not a node of the cluster", zone->id, key,
                         *node);
            }
        }
    }
    return members != NULL;
}

/* ------------------------------------------------------------------ addresses and the firewall */

bool
sdn_check_subnet_unused(const SdnIpam *ipam, const SdnItem *subnet, GError **error)
{
    const SdnAddress *address = sdn_ipam_first_user(ipam, subnet);
    g_autofree char *user = address != NULL ? sdn_address_user(address) : NULL;

    return address == NULL
           || q_set_error(error, Q_ERROR_BUSY,
                          "cannot delete subnet '%s': it is not empty: address %s is used by %s",
                          subnet->id, Q_IP_TEXT(&address->ip), user);
}

bool
sdn_check_sets_unused(CfsClient *cfs, const GPtrArray *vnets, GError **error)
{
    g_autoptr(FwInputs) inputs = vnets->len > 0 ? fw_load_base(cfs, error) : NULL;

    if (vnets->len > 0 && (inputs == NULL || !fw_load_files(inputs, cfs, error))) {
        return false;
    }
    for (guint i = 0; i < vnets->len; i++) {
        const SdnItem *vnet = vnets->pdata[i];
        g_auto(GStrv) names = sdn_filter_set_names(vnet->id);
        g_autofree char *own_file = fw_vnet_path(vnet->id); /* it is removed with the vnet */

        for (char **name = names; *name != NULL; name++) {
            g_autoptr(GPtrArray) users =
                fw_users_of(inputs, &(FwName){ FW_REF_SET, FW_LEVEL_SDN, *name });

            for (guint k = 0; k < users->len; k++) {
                if (!g_str_has_prefix(users->pdata[k], own_file)) {
                    return q_set_error(error, Q_ERROR_BUSY,
                                       "cannot delete vnet '%s': its IP set '%s' is used by %s",
                                       vnet->id, *name, (char *)users->pdata[k]);
                }
            }
        }
    }
    return true;
}

/* (transfer container): the running objects of @kind that the apply removes */
static GPtrArray *
removed(const SdnStore *store, SdnKind kind)
{
    GPtrArray *items = g_ptr_array_new();

    for (guint i = 0; i < store->running->items[kind]->len; i++) {
        SdnItem *item = store->running->items[kind]->pdata[i];

        if (sdn_config_find(store->pending, kind, item->id) == NULL) {
            g_ptr_array_add(items, item);
        }
    }
    return items;
}

static void
check_removals(SdnStore *store, GPtrArray *objections)
{
    g_autoptr(GPtrArray) vnets = removed(store, SDN_VNET), subnets = removed(store, SDN_SUBNET);
    GError *error = NULL;

    if (!sdn_check_sets_unused(store->cfs, vnets, &error)) {
        object(objections, g_steal_pointer(&error));
    }
    SdnIpam *ipam = sdn_store_ipam(store, &error);
    for (guint i = 0; ipam != NULL && i < subnets->len; i++) {
        if (!sdn_check_subnet_unused(ipam, subnets->pdata[i], &error)) {
            object(objections, g_steal_pointer(&error));
        }
    }
    if (ipam == NULL || !sdn_ipam_follow(ipam, store->pending, store->pending, &error)) {
        object(objections, error);
    }
}

/* ------------------------------------------------------------------ VMs */

static bool
is_on(const SdnItem *vnet, const char *node)
{
    return vnet != NULL && vnet->parent != NULL && sdn_zone_is_on(vnet->parent, node);
}

static void
check_guest(const SdnStore *store, JsonObject *row, GPtrArray *objections)
{
    g_autoptr(GuestConfig) config = guest_config_parse(q_json_string(row, "config", ""));
    g_autoptr(GArray) nics = guest_nics(config);
    const char *node = q_json_string(row, "node", "");
    int64_t vmid = q_json_int(row, "vmid", 0);

    for (guint i = 0; i < nics->len; i++) {
        const SdnNic *nic = &g_array_index(nics, SdnNic, i);
        const SdnItem *now = sdn_config_find(store->running, SDN_VNET, nic->bridge);
        const SdnItem *next = sdn_config_find(store->pending, SDN_VNET, nic->bridge);
        const char *what =
            !is_on(now, node)    ? NULL
            : !is_on(next, node) ? "would be removed, but is used by"
            : nic->is_tagged && sdn_get_bool(now, "vlanaware") && !sdn_get_bool(next, "vlanaware")
                ? "must stay vlanaware for the VLAN tags of"
                : NULL;

        if (what != NULL) {
            g_ptr_array_add(objections,
                            g_strdup_printf("node '%s': vnet '%s' %s VM %" G_GINT64_FORMAT " (%s)",
                                            node, nic->bridge, what, vmid, nic->key));
        }
    }
}

/* Those of offline nodes too. */
static bool
check_guests(const SdnStore *store, GPtrArray *objections, GError **error)
{
    int64_t after = 0;

    for (bool more = store->running->items[SDN_VNET]->len > 0; more;) {
        JsonObject *arguments = json_object_new();

        json_object_set_int_member(arguments, "after", after);
        g_autoptr(JsonObject) page =
            cfs_client_call(store->cfs, "guests", arguments, CFS_TIMEOUT_MS, error);
        JsonArray *rows = page != NULL ? q_json_array(page, "guests") : NULL;
        if (page == NULL) {
            return false;
        }
        for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
            JsonObject *row = json_array_get_object_element(rows, i);

            after = q_json_int(row, "vmid", 0);
            check_guest(store, row, objections);
        }
        more = q_json_bool(page, "more", false);
    }
    return true;
}

bool
sdn_check_pending(Ops *ops, SdnStore *store, GPtrArray *objections, GError **error)
{
    check_files(ops, store, objections);
    if (!check_node_names(ops, store, error) || !check_guests(store, objections, error)) {
        return false;
    }
    check_removals(store, objections);
    return true;
}
