#include "sdn/node.h"
#include <string.h>
#include "base/sorted.h"
#include "firewall/core/address.h"
#include "firewall/nodes.h"
#include "netd/client.h"
#include "netdev/name.h"
#include "sdn/dnsmasq.h"
#include "sdn/frr.h"
#include "sdn/kernel.h"
#include "sys/file.h"

enum { CHECK_WAKE_MS = 3000, FLAGS_MAX_BYTES = 64 };

static void
add_abilities(SdnHost *host, const SdnConfig *config)
{
    bool needs_dnsmasq = false, needs_frr = sdn_node_controller(config, host->node) != NULL;

    for (guint i = 0; i < config->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = config->items[SDN_ZONE]->pdata[i];

        needs_dnsmasq |= sdn_zone_has_dhcp(zone);
        needs_frr |= sdn_is(zone, "evpn");
    }
    host->lacks |= sdn_kernel_lacks(sdn_config_link_kinds(config, host->node));
    if (needs_dnsmasq) {
        g_autofree char *program = sdn_dnsmasq_program();
        host->lacks_dnsmasq = program == NULL;
    }
    if (needs_frr && host->frr_obstacle == NULL) {
        host->frr_obstacle = sdn_frr_obstacle();
    }
}

static void
add_other(GArray *others, CfsClient *cfs, const char *node, JsonArray *links)
{
    g_autoptr(GArray) addresses = fw_node_addresses(cfs, node);
    SdnNodeAddress other = { 0 };

    addresses = addresses != NULL ? addresses : fw_prefixes_new();
    for (guint i = 0; links != NULL && i < json_array_get_length(links); i++) {
        fw_prefixes_add(addresses, json_array_get_string_element(links, i));
    }
    g_strlcpy(other.node, node, sizeof other.node);
    for (guint i = 0; i < addresses->len; i++) {
        other.address = g_array_index(addresses, QCidr, i).address;
        g_array_append_val(others, other);
    }
}

GArray *
sdn_node_others(CfsClient *cfs)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *nodes = members != NULL ? q_json_object(members, "nodelist") : NULL;
    g_autoptr(GList) names = nodes != NULL ? json_object_get_members(nodes) : NULL;
    GArray *others = g_array_new(FALSE, FALSE, sizeof(SdnNodeAddress));

    for (const GList *name = names; name != NULL; name = name->next) {
        if (strcmp(name->data, cfs_client_node(cfs)) != 0) {
            add_other(others, cfs, name->data,
                      q_json_array(q_json_object(nodes, name->data), "addresses"));
        }
    }
    return others;
}

SdnHost *
sdn_node_read(const SdnConfig *config, const char *node, const char *cluster, const GArray *others,
              GError **error)
{
    SdnHost *host = sdn_kernel_read(node, cluster, error);

    if (host != NULL) {
        add_abilities(host, config);
    }
    if (host != NULL && others != NULL) {
        g_array_append_vals(host->others, others->data, others->len);
    }
    return host;
}

static SdnHost *
read_for_both(CfsClient *cfs, const SdnConfig *pending, const SdnConfig *running, GError **error)
{
    g_autoptr(GArray) others = sdn_node_others(cfs);
    SdnHost *host =
        sdn_node_read(pending, cfs_client_node(cfs), cfs_client_cluster(cfs), others, error);

    if (host != NULL) {
        add_abilities(host, running);
    }
    return host;
}

bool
sdn_node_wake(int timeout_ms, GError **error)
{
    g_autoptr(JsonObject) response = netd_call("sdn.wake", NULL, timeout_ms, error);

    return response != NULL;
}

static JsonObject *
add_object(JsonObject *parent, const char *name)
{
    JsonObject *object = json_object_new();

    json_object_set_object_member(parent, name, object);
    return object;
}

/* Also outside its zone's nodes, a new vnet would change the meaning of an interface's name. */
static void
fail_taken_names(SdnPlan *plan, const SdnConfig *pending, const SdnConfig *running)
{
    for (guint i = 0; i < pending->items[SDN_VNET]->len; i++) {
        const SdnItem *vnet = pending->items[SDN_VNET]->pdata[i];
        NetdevLink link;

        if (sdn_config_find(running, SDN_VNET, vnet->id) == NULL && netdev_link_get(vnet->id, &link)
            && !netdev_is_vnet(&link)) {
            sdn_plan_fail(plan, vnet->subject, "the device name '%s' is taken by an interface",
                          vnet->id);
        }
    }
}

JsonObject *
sdn_node_check(CfsClient *cfs, const SdnConfig *pending, const SdnConfig *running, GError **error)
{
    g_autoptr(SdnHost) host =
        sdn_node_wake(CHECK_WAKE_MS, error) ? read_for_both(cfs, pending, running, error) : NULL;

    if (host == NULL) {
        return NULL;
    }
    g_autoptr(SdnPlan) next = sdn_plan_new(pending, host), now = sdn_plan_new(running, host);
    fail_taken_names(next, pending, running);
    g_autoptr(GPtrArray) subjects = q_sorted_keys(next->faults), zones = q_sorted_keys(next->mtus);
    JsonObject *result = json_object_new();
    JsonObject *objections = add_object(result, "objections"), *known = add_object(result, "known");
    JsonObject *mtus = add_object(result, "mtus");
    JsonArray *warnings = json_array_new();

    for (guint i = 0; i < subjects->len; i++) {
        const char *subject = subjects->pdata[i], *why = g_hash_table_lookup(next->faults, subject);
        bool is_known = g_hash_table_contains(next->invalid, subject)
                        || g_strcmp0(why, g_hash_table_lookup(now->faults, subject)) == 0;

        json_object_set_string_member(is_known ? known : objections, subject, why);
    }
    for (guint i = 0; i < zones->len; i++) {
        json_object_set_int_member(
            mtus, zones->pdata[i],
            GPOINTER_TO_INT(g_hash_table_lookup(next->mtus, zones->pdata[i])));
    }
    for (guint i = 0; i < next->warnings->len; i++) {
        json_array_add_string_element(warnings, next->warnings->pdata[i]);
    }
    json_object_set_array_member(result, "warnings", warnings);
    return result;
}

/* The apply fixes default MTUs over all nodes; here the running ones stand in for them. */
static void
borrow_mtus(SdnConfig *pending, const SdnConfig *running)
{
    g_autoptr(GPtrArray) zones = q_sorted_keys(running->mtus);

    for (guint i = 0; i < zones->len; i++) {
        g_hash_table_replace(pending->mtus, g_strdup(zones->pdata[i]),
                             g_hash_table_lookup(running->mtus, zones->pdata[i]));
    }
}

static char *
text_with_faults(const SdnPlan *plan)
{
    g_autofree char *devices = sdn_plan_text(plan);
    g_autofree const char **faults = q_sorted_values(plan->faults);
    GString *text = g_string_new(devices);

    for (const char **fault = faults; *fault != NULL; fault++) {
        g_string_append_printf(text, "error: %s\n", *fault);
    }
    return g_string_free(text, FALSE);
}

JsonObject *
sdn_node_dry_run(CfsClient *cfs, SdnConfig *pending, const SdnConfig *running, GError **error)
{
    g_autoptr(SdnHost) host = read_for_both(cfs, pending, running, error);

    if (host == NULL) {
        return NULL;
    }
    borrow_mtus(pending, running);
    g_autoptr(SdnPlan) next = sdn_plan_new(pending, host), now = sdn_plan_new(running, host);
    g_autofree char *before = text_with_faults(now), *after = text_with_faults(next);
    g_autofree char *devices = sdn_text_diff(before, after);
    g_autofree char *frr = sdn_text_diff(now->frr, next->frr_unknown ? now->frr : next->frr);
    JsonObject *result = json_object_new();

    json_object_set_string_member(result, "interfaces-diff", devices);
    json_object_set_string_member(result, "frr-diff", frr);
    return result;
}

bool
sdn_node_join(const char *bridge, const char *port, const char *mac, GError **error)
{
    g_autofree char *path = g_build_filename(SDN_PORTS_DIR, bridge, NULL);
    g_autofree char *words = q_file_read(path, FLAGS_MAX_BYTES, NULL, NULL);
    uint8_t bytes[6];

    if (words == NULL) {
        return true;
    }
    SdnPortFlags flags = { .isolated = strstr(words, "isolated") != NULL,
                           .no_learning = strstr(words, "nolearning") != NULL };
    bool is_static = flags.no_learning && mac != NULL && sdn_mac_parse(mac, bytes);
    return sdn_kernel_set_port(port, flags, is_static ? bytes : NULL, error)
           || q_prefix_error(error, "cannot set the flags of port '%s' on vnet '%s': ", port,
                             bridge);
}
