#include <string.h>
#include "base/sorted.h"
#include "firewall/nodes.h"
#include "ops/ha/files.h"
#include "ops/sdn/apply_priv.h"
#include "sys/wait.h"

/* What an apply asks of the nodes: their check, their status, and the test of their tunnels. */

enum { AWAIT_MS = 30000, POLL_MS = 10, POLLS_PER_MEMBERSHIP = 50, MEMBERS_MS = 2000 };

static void
node_free(gpointer data)
{
    ApplyNode *node = data;

    g_free(node->name);
    g_hash_table_unref(node->known);
    g_free(node);
}

static JsonNode *
call_node(Ops *ops, const char *node, const char *what, JsonObject *parameters, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/sdn/%s", node, what);

    return ops->host->call_node(ops->data, node, "POST", path, parameters, error);
}

/* ------------------------------------------------------------------ the check */

static void
lower_mtu(SdnConfig *config, const char *zone, int mtu)
{
    int present = GPOINTER_TO_INT(g_hash_table_lookup(config->mtus, zone));

    if (mtu >= SDN_MTU_MIN && (present == 0 || mtu < present)) {
        g_hash_table_replace(config->mtus, g_strdup(zone), GINT_TO_POINTER(mtu));
    }
}

static GList *
members_of(JsonObject *object)
{
    return object != NULL ? json_object_get_members(object) : NULL;
}

static void
take_result(Ops *ops, SdnStore *store, ApplyNode *node, JsonObject *result, GPtrArray *objections)
{
    JsonObject *against = q_json_object(result, "objections");
    JsonObject *known = q_json_object(result, "known"), *mtus = q_json_object(result, "mtus");
    JsonArray *warnings = q_json_array(result, "warnings");
    g_autoptr(GList) failing = members_of(against), old = members_of(known),
                     zones = members_of(mtus);

    for (GList *subject = failing; subject != NULL; subject = subject->next) {
        g_ptr_array_add(objections, g_strdup_printf("node '%s': %s", node->name,
                                                    q_json_string(against, subject->data, "")));
    }
    for (GList *subject = old; subject != NULL; subject = subject->next) {
        g_hash_table_add(node->known, g_strdup(subject->data));
    }
    for (GList *zone = zones; zone != NULL; zone = zone->next) {
        lower_mtu(store->pending, zone->data, (int)q_json_int(mtus, zone->data, 0));
    }
    for (guint i = 0; warnings != NULL && i < json_array_get_length(warnings); i++) {
        ops_warn(ops, "node '%s': %s", node->name, q_json_string_at(warnings, i));
    }
    node->is_awaited = true;
}

static void
check_published_names(const SdnStore *store, const char *node, GPtrArray *objections)
{
    for (guint i = 0; i < store->pending->items[SDN_VNET]->len; i++) {
        const char *name = ((SdnItem *)store->pending->items[SDN_VNET]->pdata[i])->id;

        if (sdn_config_find(store->running, SDN_VNET, name) == NULL
            && fw_node_has_interface(store->cfs, node, name)) {
            g_ptr_array_add(objections,
                            g_strdup_printf("node '%s': vnet '%s': the device name '%s' "
                                            "is taken by an interface",
                                            node, name, name));
        }
    }
}

/* A node that cannot be asked blocks only the changes that concern it. */
static void
check_node(Ops *ops, SdnStore *store, ApplyNode *node, GPtrArray *objections)
{
    g_autofree char *state = sdn_store_state(store);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) error = NULL;

    json_object_set_string_member(parameters, "state", state);
    g_autoptr(JsonNode) result = call_node(ops, node->name, "check", parameters, &error);
    if (result != NULL && JSON_NODE_HOLDS_OBJECT(result)) {
        take_result(ops, store, node, json_node_get_object(result), objections);
        return;
    }
    const char *why = error != NULL ? error->message : "invalid response";
    check_published_names(store, node->name, objections);
    if (cfs_node_is_away(store->cfs, node->name, MEMBERS_MS)) {
        ops_warn(ops, "node '%s' is offline: it follows when it returns", node->name);
    } else if (sdn_config_equal_on(store->pending, store->running, node->name)) {
        ops_warn(ops, "node '%s' was not checked, but nothing changes there: %s", node->name, why);
    } else {
        g_ptr_array_add(objections, g_strdup_printf("node '%s': %s", node->name, why));
    }
}

/* What it had before may be what made the default that small. */
static void
keep_mtus_of(SdnStore *store, const char *absent)
{
    for (guint i = 0; i < store->pending->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = store->pending->items[SDN_ZONE]->pdata[i];

        if (sdn_get(zone, "mtu") == NULL && sdn_zone_is_on(zone, absent)) {
            lower_mtu(store->pending, zone->id,
                      GPOINTER_TO_INT(g_hash_table_lookup(store->running->mtus, zone->id)));
        }
    }
}

static void
add_published(const SdnStore *store, ApplyNode *node)
{
    g_autoptr(SdnStatus) status = sdn_status_read(store->cfs, node->name);
    g_autoptr(GPtrArray) subjects = status != NULL ? q_sorted_keys(status->faults) : NULL;

    for (guint i = 0; subjects != NULL && i < subjects->len; i++) {
        g_hash_table_add(node->known, g_strdup(subjects->pdata[i]));
    }
    if (status != NULL && status->failure != NULL) {
        g_hash_table_add(node->known, g_strdup(""));
    }
    /* Above every version that a node has seen, even if the file was lost. */
    if (status != NULL) {
        store->pending->version = MAX(store->pending->version, status->version + 1);
    }
    for (guint i = 0; i < store->pending->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = store->pending->items[SDN_ZONE]->pdata[i];
        node->has_tunnels |= sdn_is(zone, "vxlan evpn") && sdn_zone_is_on(zone, node->name);
    }
}

static int64_t
mtu_of(const SdnConfig *config, const SdnItem *zone)
{
    int fixed = GPOINTER_TO_INT(g_hash_table_lookup(config->mtus, zone->id));

    return sdn_get_int(zone, "mtu", sdn_is(zone, "simple") ? 1500 : fixed);
}

static void
report_mtus(Ops *ops, const SdnStore *store)
{
    for (guint i = 0; i < store->pending->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = store->pending->items[SDN_ZONE]->pdata[i];
        const SdnItem *old = sdn_config_find(store->running, SDN_ZONE, zone->id);
        int next = (int)mtu_of(store->pending, zone);
        int now = old != NULL && old->children->len > 0 ? (int)mtu_of(store->running, old) : 0;

        if (now != 0 && next != 0 && next != now) {
            ops_log(ops,
                    "zone '%s': the MTU changes from %d to %d; running VMs get it at their next "
                    "start",
                    zone->id, now, next);
        }
    }
}

GPtrArray *
apply_nodes_check(Ops *ops, SdnStore *store, GPtrArray *objections, GError **error)
{
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) names = ha_cluster_nodes(store->cfs, &online, error);

    if (names == NULL) {
        return NULL;
    }
    GPtrArray *nodes = g_ptr_array_new_with_free_func(node_free);
    store->pending->version = store->running->version + 1;
    for (guint i = 0; i < names->len; i++) {
        ApplyNode *node = g_new0(ApplyNode, 1);

        node->name = g_strdup(names->pdata[i]);
        node->known = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        g_ptr_array_add(nodes, node);
        add_published(store, node);
        if (g_hash_table_contains(online, node->name) || strcmp(node->name, ops->node) == 0) {
            check_node(ops, store, node, objections);
        } else {
            ops_warn(ops, "node '%s' is offline: it follows when it returns", node->name);
        }
        if (!node->is_awaited || g_hash_table_size(node->known) > 0) {
            keep_mtus_of(store, node->name);
        }
    }
    report_mtus(ops, store);
    return nodes;
}

/* ------------------------------------------------------------------ the result */

static void
report_status(Ops *ops, const ApplyNode *node, SdnStatus *status, GPtrArray *failures)
{
    guint before = failures->len;

    if (status->failure != NULL) {
        g_hash_table_insert(status->faults, g_strdup(""), g_strdup(status->failure));
    }
    g_autoptr(GPtrArray) subjects = q_sorted_keys(status->faults);
    for (guint i = 0; i < subjects->len; i++) {
        const char *why = g_hash_table_lookup(status->faults, subjects->pdata[i]);

        if (g_hash_table_contains(node->known, subjects->pdata[i])) {
            ops_warn(ops, "node '%s': %s", node->name, why);
        } else {
            g_ptr_array_add(failures, g_strdup_printf("node '%s': %s", node->name, why));
        }
    }
    if (failures->len > before) {
        ops_log(ops, "%s: failed: %s", node->name, strchr(failures->pdata[before], ':') + 2);
    } else {
        ops_log(ops, "%s: OK, version %" G_GINT64_FORMAT "%s", node->name, status->version,
                subjects->len > 0 ? ", with the errors above" : "");
    }
}

/* Returns: whether the wait for @node is over */
static bool
poll_node(Ops *ops, ApplyNode *node, int64_t version, bool check_membership, GPtrArray *failures)
{
    g_autoptr(SdnStatus) status = sdn_status_read(ops->cfs, node->name);

    if (status != NULL && status->version >= version && g_hash_table_size(status->pending) == 0) {
        report_status(ops, node, status, failures);
        return true;
    }
    if (check_membership && cfs_node_is_away(ops->cfs, node->name, MEMBERS_MS)) {
        ops_warn(ops, "node '%s' went offline: it follows when it returns", node->name);
        node->is_awaited = false;
    }
    return !node->is_awaited;
}

void
apply_nodes_await(Ops *ops, GPtrArray *nodes, int64_t version, GPtrArray *failures)
{
    g_autoptr(GPtrArray) open = g_ptr_array_new();
    QWait wait = q_wait_begin(AWAIT_MS, POLL_MS);

    for (guint i = 0; i < nodes->len; i++) {
        if (((ApplyNode *)nodes->pdata[i])->is_awaited) {
            g_ptr_array_add(open, nodes->pdata[i]);
        }
    }
    for (int polls = 1; open->len > 0 && q_wait_pause(&wait, NULL); polls++) {
        for (guint i = 0; i < open->len;) {
            if (poll_node(ops, open->pdata[i], version, polls % POLLS_PER_MEMBERSHIP == 0,
                          failures)) {
                g_ptr_array_remove_index(open, i);
            } else {
                i++;
            }
        }
    }
    for (guint i = 0; i < open->len; i++) {
        ApplyNode *node = open->pdata[i];

        node->is_awaited = false;
        ops_log(ops, "%s: failed: no result within %d s", node->name, AWAIT_MS / 1000);
        g_ptr_array_add(failures,
                        g_strdup_printf("node '%s': quorate-netd reported no result within %d s",
                                        node->name, AWAIT_MS / 1000));
    }
}

/* ------------------------------------------------------------------ the paths */

/* @owners: address -> the node that has it */
static void
report_path(Ops *ops, const char *node, JsonObject *row, JsonObject *owners)
{
    const char *zone = q_json_string(row, "zone", ""), *address = q_json_string(row, "peer", "");
    const char *owner = q_json_string(owners, address, NULL);
    g_autofree char *peer =
        owner != NULL ? g_strdup_printf("node '%s' (%s)", owner, address) : g_strdup(address);
    int works = (int)q_json_int(row, "works", 0);

    if (works == 0) {
        ops_log(ops, "zone '%s': the MTU from node '%s' to %s was not tested: no reply to ping",
                zone, node, peer);
    } else {
        ops_warn(ops,
                 "zone '%s': the path from node '%s' to %s does not carry an MTU of %d; %d would "
                 "work: set the zone's mtu, or fix the network",
                 zone, node, peer, (int)q_json_int(row, "mtu", 0), works);
    }
}

void
apply_nodes_probe(Ops *ops, const GPtrArray *nodes)
{
    g_autoptr(JsonObject) owners = json_object_new(), results = json_object_new();

    for (guint i = 0; i < nodes->len; i++) {
        const ApplyNode *node = nodes->pdata[i];
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonNode) result = node->is_awaited && node->has_tunnels
                                         ? call_node(ops, node->name, "probe", NULL, &error)
                                         : NULL;

        if (error != NULL) {
            ops_warn(ops, "node '%s': cannot test the MTU of its tunnels: %s", node->name,
                     error->message);
        }
        if (result == NULL || !JSON_NODE_HOLDS_OBJECT(result)) {
            continue;
        }
        JsonArray *locals = q_json_array(json_node_get_object(result), "addresses");
        for (guint k = 0; locals != NULL && k < json_array_get_length(locals); k++) {
            json_object_set_string_member(owners, q_json_string_at(locals, k), node->name);
        }
        json_object_set_member(results, node->name, g_steal_pointer(&result));
    }
    g_autoptr(GList) names = json_object_get_members(results);
    for (GList *name = names; name != NULL; name = name->next) {
        JsonArray *rows = q_json_array(q_json_object(results, name->data), "paths");

        for (guint k = 0; rows != NULL && k < json_array_get_length(rows); k++) {
            report_path(ops, name->data, json_array_get_object_element(rows, k), owners);
        }
    }
}
