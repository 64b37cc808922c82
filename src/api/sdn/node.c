#include <string.h>
#include "api/index.h"
#include "api/sdn/sdn_priv.h"
#include "firewall/core/devices.h"
#include "sdn/kernel.h"
#include "sdn/node.h"
#include "sdn/probe.h"

/* A node's zones with their status, and the two requests that an apply sends to each node. */

typedef struct {
    char *node, *zone, *state;
} Args;

typedef struct {
    SdnConfig *running;
    SdnStatus *status;
    const SdnItem *zone; /* NULL: none was asked for, or it is SDN_LOCAL_ZONE */
} NodeView;

static void
node_view_clear(NodeView *view)
{
    sdn_config_free(view->running);
    sdn_status_free(view->status);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(NodeView, node_view_clear)

static bool
read_view(ApiCall *call, const Args *args, NodeView *view, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    view->running = cfs != NULL ? sdn_running_read(cfs, error) : NULL;
    if (view->running == NULL) {
        return false;
    }
    view->status = sdn_status_read(cfs, call->node);
    if (args->zone == NULL || strcmp(args->zone, SDN_LOCAL_ZONE) == 0) {
        return true;
    }
    view->zone = sdn_config_find(view->running, SDN_ZONE, args->zone);
    return (view->zone != NULL && sdn_zone_is_on(view->zone, call->node))
           || q_set_error(error, Q_ERROR_NOT_FOUND, "sdn zone '%s' does not exist on node '%s'",
                          args->zone, call->node);
}

/* @item: NULL for SDN_LOCAL_ZONE and its bridges */
static void
add_status(JsonArray *rows, const NodeView *view, const char *key, const char *name,
           const SdnItem *item)
{
    const char *why = NULL;
    SdnState state =
        item != NULL ? sdn_status_of(view->status, view->running, item, &why) : SDN_AVAILABLE;
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, key, name);
    json_object_set_string_member(row, "status", sdn_state_name(state));
    if (state == SDN_ERROR) {
        json_object_set_string_member(row, "statusmsg", why);
    }
    json_array_add_object_element(rows, row);
}

static JsonNode *
zones_run(ApiCall *call, const void *data, GError **error)
{
    g_auto(NodeView) view = { 0 };

    if (!read_view(call, data, &view, error)) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < view.running->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = view.running->items[SDN_ZONE]->pdata[i];
        g_autofree char *path = sdn_api_path(zone);

        if (sdn_zone_is_on(zone, call->node) && sdn_api_may_see(call, path)) {
            add_status(rows, &view, "zone", zone->id, zone);
        }
    }
    if (sdn_api_may_see(call, "/sdn/zones/" SDN_LOCAL_ZONE)) {
        add_status(rows, &view, "zone", SDN_LOCAL_ZONE, NULL);
    }
    return q_json_node_array(rows);
}

/* ------------------------------------------------------------------ the bridges of a zone */

static bool
may_see_bridge(ApiCall *call, const Args *args, const char *name)
{
    g_autofree char *path = g_strdup_printf("/sdn/zones/%s/%s", args->zone, name);

    return sdn_api_may_see(call, path);
}

static bool
is_bridge_of(const NodeView *view, const SdnLink *link)
{
    const SdnItem *vnet = sdn_config_find(view->running, SDN_VNET, link->name);

    return link->kind == SDN_LINK_BRIDGE
           && (view->zone != NULL
                   ? link->ours && vnet != NULL && vnet->parent == view->zone
                   : !link->ours && fw_device_parse(link->name, NULL, NULL) == FW_DEVICE_OTHER);
}

static JsonNode *
content_run(ApiCall *call, const void *data, GError **error)
{
    g_auto(NodeView) view = { 0 };

    if (!read_view(call, data, &view, error)) {
        return NULL;
    }
    g_autoptr(JsonArray) rows = json_array_new();
    g_autoptr(SdnHost) host = view.zone == NULL ? sdn_kernel_read(call->node, "", error) : NULL;
    for (guint i = 0; view.zone != NULL && i < view.zone->children->len; i++) {
        const SdnItem *vnet = view.zone->children->pdata[i];

        if (may_see_bridge(call, data, vnet->id)) {
            add_status(rows, &view, "vnet", vnet->id, vnet);
        }
    }
    for (guint i = 0; host != NULL && i < host->links->len; i++) {
        const SdnLink *link = host->links->pdata[i];

        if (is_bridge_of(&view, link) && may_see_bridge(call, data, link->name)) {
            add_status(rows, &view, "vnet", link->name, NULL);
        }
    }
    return view.zone != NULL || host != NULL ? q_json_node_array(g_steal_pointer(&rows)) : NULL;
}

static JsonObject *
port_json(const SdnLink *bridge, const SdnLink *port)
{
    JsonObject *row = json_object_new();
    uint32_t vmid;
    int index;

    json_object_set_string_member(row, "name", port->name);
    if (fw_device_parse(port->name, &vmid, &index) != FW_DEVICE_OTHER) {
        g_autofree char *key = g_strdup_printf("net%d", index);
        json_object_set_int_member(row, "vmid", vmid);
        json_object_set_string_member(row, "index", key);
    }
    if (!bridge->vlan_filtering) {
        return row;
    }
    JsonArray *vlans = json_array_new();
    for (guint i = 0; i < port->vlans->len; i++) {
        const SdnVlans *range = &g_array_index(port->vlans, SdnVlans, i);
        g_autofree char *text = range->first == range->last
                                    ? g_strdup_printf("%d", range->first)
                                    : g_strdup_printf("%d-%d", range->first, range->last);

        if (range->first != port->untagged) {
            json_array_add_string_element(vlans, text);
        }
    }
    json_object_set_array_member(row, "vlans", vlans);
    if (port->untagged != 0) {
        json_object_set_int_member(row, "primary_vlan", port->untagged);
    }
    return row;
}

static JsonNode *
bridges_run(ApiCall *call, const void *data, GError **error)
{
    g_auto(NodeView) view = { 0 };
    g_autoptr(SdnHost) host =
        read_view(call, data, &view, error) ? sdn_kernel_read(call->node, "", error) : NULL;

    if (host == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < host->links->len; i++) {
        const SdnLink *bridge = host->links->pdata[i];

        if (!is_bridge_of(&view, bridge) || !may_see_bridge(call, data, bridge->name)) {
            continue;
        }
        JsonObject *row = json_object_new();
        JsonArray *ports = json_array_new();
        for (guint k = 0; k < bridge->ports->len; k++) {
            json_array_add_object_element(ports, port_json(bridge, bridge->ports->pdata[k]));
        }
        json_object_set_string_member(row, "name", bridge->name);
        json_object_set_string_member(row, "vlan_filtering", bridge->vlan_filtering ? "1" : "0");
        json_object_set_array_member(row, "ports", ports);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static JsonNode *
routes_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_auto(NodeView) view = { 0 };
    g_autoptr(SdnHost) host =
        read_view(call, args, &view, error) ? sdn_kernel_read(call->node, "", error) : NULL;

    if (host == NULL) {
        return NULL;
    }
    if (view.zone == NULL || !sdn_is(view.zone, "evpn")) {
        api_blame(error, "zone", "zone '%s' is not of type evpn, so it has no VRF", args->zone);
        return NULL;
    }
    g_autofree char *name = g_strconcat("vrf_", args->zone, NULL);
    const SdnLink *vrf = sdn_host_link(host, name);
    JsonArray *rows =
        vrf != NULL && vrf->ours ? sdn_kernel_routes(vrf->id, error) : json_array_new();
    return rows != NULL ? q_json_node_array(rows) : NULL;
}

/* ------------------------------------------------------------------ for the apply */

static JsonNode *
check_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(SdnStore) store = cfs != NULL ? sdn_store_read_state(cfs, args->state, error) : NULL;
    JsonObject *result =
        store != NULL ? sdn_node_check(cfs, store->pending, store->running, error) : NULL;

    return result != NULL ? q_json_node_object(result) : NULL;
}

static JsonNode *
probe_run(ApiCall *call, const void *data, GError **error)
{
    g_auto(NodeView) view = { 0 };
    g_autoptr(SdnHost) host =
        read_view(call, data, &view, error) ? sdn_kernel_read(call->node, "", error) : NULL;
    g_autoptr(SdnPlan) plan = host != NULL ? sdn_plan_new(view.running, host) : NULL;
    JsonArray *paths = plan != NULL ? sdn_probe_paths(plan->paths, error) : NULL;

    if (paths == NULL) {
        return NULL;
    }
    JsonObject *result = json_object_new();
    JsonArray *addresses = json_array_new();
    for (guint i = 0; i < plan->paths->len; i++) {
        const SdnPath *path = &g_array_index(plan->paths, SdnPath, i);

        if (i == 0 || path->zone != path[-1].zone) {
            json_array_add_string_element(addresses, Q_IP_TEXT(&path->local));
        }
    }
    json_object_set_array_member(result, "paths", paths);
    json_object_set_array_member(result, "addresses", addresses);
    return q_json_node_object(result);
}

/* ------------------------------------------------------------------ the rows */

/* clang-format off */
#define NODE API_PARAM(Args, node, API_NODE, .doc = "Name of the node.")
#define STATUS_COLUMNS \
    { "status",    API_STRING, .doc = "available, pending or error." }, \
    { "statusmsg", API_STRING, .optional = true, .doc = "The reason for an error." }

static const ApiParam node_params[] = { NODE, { 0 } };
static const ApiParam zone_params[] = { NODE, SDN_PARAM_ID(Args, zone, "zone", "Name of the zone, or " SDN_LOCAL_ZONE "."), { 0 } };
static const ApiParam check_params[] = { NODE, API_PARAM(Args, state, API_STRING, .doc = "Versions of the files to check."), { 0 } };

static const ApiColumn name_columns[] = { { "name", API_STRING, .doc = "Name." }, { 0 } };
static const ApiColumn subdir_columns[] = { { "subdir", API_STRING, .doc = "Name." }, { 0 } };
static const ApiColumn zone_columns[] = { { "zone", API_STRING, .doc = "Name." }, STATUS_COLUMNS, { 0 } };
static const ApiColumn vnet_columns[] = { { "vnet", API_STRING, .doc = "Name." }, STATUS_COLUMNS, { 0 } };
static const ApiColumn bridge_columns[] = {
    { "name",           API_STRING, .doc = "Name." },
    { "vlan_filtering", API_STRING, .doc = "1 if it is VLAN-aware." },
    { "ports",          API_ROWS,   .doc = "Each with name, and where they apply vmid, index, primary_vlan and vlans." },
    { 0 },
};
static const ApiColumn route_columns[] = {
    { "ip",       API_STRING,  .doc = "Destination." },
    { "nexthops", API_STRINGS, .doc = "Addresses or devices." },
    { "protocol", API_STRING,  .doc = "kernel, bgp or static." },
    { "metric",   API_INTEGER, .doc = "Metric." },
    { 0 },
};

#define ROW(...) &(const ApiMethod){ __VA_ARGS__ }
#define ZONE "/nodes/{node}/sdn/zones/{zone}"
#define MAY_AUDIT "perm(/sdn/zones/{zone}, SDN.Audit)"
#define OF_ZONE(below, table, function, text) \
    ROW(API_GET, ZONE below, .doc = (text), .params = zone_params, .returns = API_ROWS, .columns = (table), .access = MAY_AUDIT, \
        .on_node = "node", .run = (function))
#define INTERNAL(below, table, function, text) \
    ROW(API_POST, "/nodes/{node}/sdn" below, .doc = (text), .params = (table), .returns = API_OBJECT, .access = "root", \
        .on_node = "node", .as_root = true, .run = (function))

const ApiMethod *const api_sdn_node_methods[] = {
    ROW(API_GET, "/nodes/{node}/sdn", .doc = "List the parts of a node's SDN.", .params = node_params,
        .returns = API_ROWS, .columns = name_columns, .access = "all", .on_node = "node", .run = api_index_run),
    ROW(API_GET, "/nodes/{node}/sdn/zones", .doc = "Status of the node's zones that the caller may audit or allocate.",
        .params = node_params, .returns = API_ROWS, .columns = zone_columns, .access = "all+", .on_node = "node", .run = zones_run),
    ROW(API_GET, ZONE, .doc = "List the parts of a zone's status.", .params = zone_params,
        .returns = API_ROWS, .columns = subdir_columns, .access = MAY_AUDIT, .run = api_index_run),
    OF_ZONE("/content", vnet_columns, content_run, "Status of the zone's vnets on the node."),
    OF_ZONE("/bridges", bridge_columns, bridges_run, "The zone's bridges on the node, with their ports."),
    OF_ZONE("/ip-vrf", route_columns, routes_run, "The routes of an evpn zone on the node."),
    INTERNAL("/check", check_params, check_run, "Between nodes: check the pending configuration before an apply."),
    INTERNAL("/probe", node_params, probe_run, "Between nodes: test the MTU of the paths to the node's tunnel peers."),
    NULL,
};
/* clang-format on */
