/* Refuses a change that would cut off the caller, a storage server or a fence device. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "cfs/queries.h"
#include "firewall/core/simulate.h"
#include "firewall/facts.h"
#include "firewall/nodes.h"
#include "ha/fence_address.h"
#include "ops/ha/fence.h"
#include "storage/core/endpoints.h"

enum { SSH_PORT = 22, API_PORT = 8006, CLIENT_PORT = 40000 };

typedef struct {
    char *name;
    QIp address;
    GArray *addresses; /* QCidr: all that are known, with the lengths of their networks */
    FwRuleset *before; /* NULL: the file does not apply to the node */
} Node;

struct FirewallLockout {
    FirewallFile *file;
    GArray *nodes; /* Node */
};

/* The other end of a connection. */
typedef struct {
    const char *what; /* "storage 'nas'" */
    const char *host; /* name or address, with an optional port */
    uint8_t protocol;
    uint16_t port;
    bool connects; /* to the node, rather than the node to it */
    const QSection *storage;
} Peer;

static void
node_clear(gpointer data)
{
    Node *node = data;

    g_free(node->name);
    g_array_unref(node->addresses);
    fw_ruleset_free(node->before);
}

void
firewall_lockout_free(FirewallLockout *lockout)
{
    if (lockout != NULL) {
        g_array_unref(lockout->nodes);
        g_free(lockout);
    }
}

/* Another node is taken to be on this node's networks, with the same interface names. */
static FwRuleset *
compile_for(FwInputs *inputs, const Node *node)
{
    FwInputs as_node = *inputs;

    as_node.node = node->name;
    as_node.address = node->address;
    return fw_compile(&as_node);
}

static QIp
node_address(const FwInputs *inputs, const char *name, JsonObject *member)
{
    g_autoptr(GArray) addresses = fw_prefixes_new();

    if (strcmp(name, inputs->node) == 0) {
        return inputs->address;
    }
    fw_resolve_host(q_json_string(member, "ip", NULL), addresses);
    return addresses->len > 0 ? g_array_index(addresses, QCidr, 0).address : (QIp){ 0 };
}

static GArray *
all_addresses(CfsClient *cfs, const char *name, JsonObject *member)
{
    GArray *addresses = fw_node_addresses(cfs, name);
    JsonArray *links = q_json_array(member, "addresses");

    addresses = addresses != NULL ? addresses : fw_prefixes_new();
    for (guint i = 0; links != NULL && i < json_array_get_length(links); i++) {
        fw_resolve_host(json_array_get_string_element(links, i), addresses);
    }
    return addresses;
}

static bool
has_address(const Node *node, const QIp *address)
{
    for (guint i = 0; i < node->addresses->len; i++) {
        if (q_ip_compare(&g_array_index(node->addresses, QCidr, i).address, address) == 0) {
            return true;
        }
    }
    return false;
}

/* The address of @node in the network of @remote, or else its main one; family 0: unknown. */
static QIp
address_towards(const FwInputs *inputs, const Node *node, const QIp *remote)
{
    QIp source = strcmp(node->name, inputs->node) == 0 ? fw_route_to(remote).source : (QIp){ 0 };

    for (guint i = 0; source.family == 0 && i < node->addresses->len; i++) {
        const QCidr *own = &g_array_index(node->addresses, QCidr, i);

        source = q_cidr_contains(own, remote) ? own->address : source;
    }
    return source.family == 0 && node->address.family == remote->family ? node->address : source;
}

FirewallLockout *
firewall_lockout_new(FirewallFile *file, GError **error)
{
    g_autoptr(FirewallLockout) lockout = g_new0(FirewallLockout, 1);

    lockout->file = file;
    lockout->nodes = g_array_new(FALSE, FALSE, sizeof(Node));
    g_array_set_clear_func(lockout->nodes, node_clear);

    g_autoptr(JsonObject) members = firewall_nodes(file->cfs, error);
    g_autoptr(GList) names = members != NULL ? json_object_get_members(members) : NULL;
    for (const GList *name = names; name != NULL; name = name->next) {
        g_autofree char *path = fw_host_path(name->data);
        JsonObject *member = q_json_object(members, name->data);
        bool is_the_file = strcmp(path, file->path) == 0;
        bool applies = file->file->kind != FW_FILE_HOST || is_the_file;

        if (applies && !is_the_file && !fw_load_file(file->inputs, file->cfs, path, error)) {
            return NULL;
        }
        Node node = { g_strdup(name->data), node_address(file->inputs, name->data, member),
                      all_addresses(file->cfs, name->data, member) };
        node.before = applies ? compile_for(file->inputs, &node) : NULL;
        g_array_append_val(lockout->nodes, node);
    }
    return members != NULL ? g_steal_pointer(&lockout) : NULL;
}

static FwDecision
decide(const FwInputs *inputs, const FwRuleset *ruleset, const Peer *peer, const char *interface,
       const FwPacket *packet)
{
    FwEnd host = { .kind = FW_END_HOST }, outside = { .kind = FW_END_OUTSIDE };

    g_strlcpy(outside.bridge, interface, sizeof outside.bridge);
    g_autoptr(GArray) steps = fw_simulate(inputs, ruleset, peer->connects ? &outside : &host,
                                          peer->connects ? &host : &outside, packet, NULL);
    return g_array_index(steps, FwStep, steps->len - 1).decision;
}

static bool
refuse(const Node *node, const Peer *peer, const FwPacket *packet, const FwDecision *decision,
       GError **error)
{
    char address[Q_IP_TEXT_MAX];
    const char *protocol = packet->protocol == FW_PROTO_TCP ? "TCP" : "UDP";
    g_autofree char *connection =
        peer->connects ? g_strdup_printf("from %s to %s port %d of node '%s'",
                                         q_ip_text(&packet->source, address), protocol,
                                         packet->dport, node->name)
                       : g_strdup_printf("from node '%s' to %s port %d of %s", node->name, protocol,
                                         packet->dport, q_ip_text(&packet->dest, address));
    GError *refusal = NULL;

    api_blame(&refusal, "confirm",
              "give confirm=1 to make the change anyway, or revert-after=SECONDS to try it");
    g_free(refusal->message);
    refusal->message = g_strdup_printf(
        "this change would cut off %s: a new connection %s would be %s by %s%s%s%s%s%s", peer->what,
        connection, decision->verdict == FW_DROP ? "dropped" : "rejected", decision->origin,
        decision->text ? " (" : "", decision->text ? decision->text : "", decision->text ? ")" : "",
        decision->via ? " via " : "", decision->via ? decision->via : "");
    g_propagate_error(error, refusal);
    return false;
}

/* One end of a connection: @node, whose address is @local. @after: NULL if nothing changes there */
static bool
check_end(const FwInputs *inputs, const Node *node, const FwRuleset *after, const Peer *peer,
          QIp local, const QIp *remote, GError **error)
{
    if (after == NULL || remote->family == 0 || has_address(node, remote)
        || q_ip_compare(&local, remote) == 0 || fw_address_is_loopback(remote)) {
        return true;
    }
    FwRoute route = fw_route_to(remote);
    FwPacket packet = { .family = remote->family,
                        .protocol = peer->protocol,
                        .source = peer->connects ? *remote : local,
                        .dest = peer->connects ? local : *remote,
                        .sport = CLIENT_PORT,
                        .dport = peer->port };
    FwDecision decision = decide(inputs, after, peer, route.interface, &packet);

    return decision.verdict == FW_ACCEPT
           || decide(inputs, node->before, peer, route.interface, &packet).verdict != FW_ACCEPT
           || refuse(node, peer, &packet, &decision, error);
}

/* The connection between node number @n and @remote, at both ends if a node is the server. */
static bool
check_address(const FirewallLockout *lockout, const GPtrArray *afters, guint n, const Peer *peer,
              const QIp *remote, GError **error)
{
    const FwInputs *inputs = lockout->file->inputs;
    const Node *node = &g_array_index(lockout->nodes, Node, n);
    QIp local = address_towards(inputs, node, remote);
    Peer client = *peer;

    client.connects = true;
    for (guint k = 0; !peer->connects && k < lockout->nodes->len; k++) {
        const Node *server = &g_array_index(lockout->nodes, Node, k);

        if (k != n && has_address(server, remote)
            && !check_end(inputs, server, afters->pdata[k], &client, *remote, &local, error)) {
            return false;
        }
    }
    return check_end(inputs, node, afters->pdata[n], peer, local, remote, error);
}

/* @afters: the new ruleset of each node, or NULL */
static bool
check_peer(const FirewallLockout *lockout, const GPtrArray *afters, Peer peer, GError **error)
{
    g_autoptr(GSocketConnectable) parsed =
        peer.host != NULL ? g_network_address_parse(peer.host, peer.port, NULL) : NULL;
    g_autoptr(GArray) addresses = fw_prefixes_new();

    if (parsed == NULL) {
        return true;
    }
    peer.port = g_network_address_get_port(G_NETWORK_ADDRESS(parsed));
    fw_resolve_host(g_network_address_get_hostname(G_NETWORK_ADDRESS(parsed)), addresses);
    for (guint n = 0; n < lockout->nodes->len; n++) {
        const Node *node = &g_array_index(lockout->nodes, Node, n);
        bool concerned = peer.storage == NULL || storage_section_is_on(peer.storage, node->name);

        for (guint i = 0; concerned && i < addresses->len; i++) {
            if (!check_address(lockout, afters, n, &peer,
                               &g_array_index(addresses, QCidr, i).address, error)) {
                return false;
            }
        }
    }
    return true;
}

static bool
check_caller(const FirewallLockout *lockout, const GPtrArray *afters, GError **error)
{
    const ApiCall *call = lockout->file->call;
    Peer peer = { "your own access", call->client, FW_PROTO_TCP, API_PORT, .connects = true };
    /* Both begin with the client's address and end with the server's port: ssh(1). */
    const char *ssh =
        g_getenv("SSH_CONNECTION") ? g_getenv("SSH_CONNECTION") : g_getenv("SSH_CLIENT");
    g_auto(GStrv) words = g_strsplit(call->is_cli && ssh != NULL ? ssh : "", " ", -1);
    guint count = g_strv_length(words);

    if (count > 0) {
        guint64 port = SSH_PORT;
        g_ascii_string_to_unsigned(words[count - 1], 10, 1, UINT16_MAX, &port, NULL);
        peer.host = words[0];
        peer.port = (uint16_t)port;
    }
    return check_peer(lockout, afters, peer, error);
}

static bool
check_storages(const FirewallLockout *lockout, const GPtrArray *afters, GError **error)
{
    g_autofree char *ceph_conf = cfs_read(lockout->file->cfs, "ceph.conf", NULL, NULL, NULL);
    g_autofree char *text = cfs_read_or_empty(lockout->file->cfs, "storage.cfg", NULL, error);
    if (text == NULL) {
        return false;
    }
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    for (guint i = 0; i < ids->len; i++) {
        const QSection *storage = storage_config_find(config, ids->pdata[i], NULL);
        g_autofree char *what = g_strdup_printf("storage '%s'", (const char *)ids->pdata[i]);
        g_autoptr(GArray) endpoints = storage_endpoints(storage, ceph_conf);

        for (guint n = 0; !storage_section_is_disabled(storage) && n < endpoints->len; n++) {
            const StorageEndpoint *server = &g_array_index(endpoints, StorageEndpoint, n);
            Peer peer = { what, server->host, FW_PROTO_TCP, server->port, .storage = storage };

            if (!check_peer(lockout, afters, peer, error)) {
                return false;
            }
        }
    }
    return true;
}

static bool
check_outlet(const FirewallLockout *lockout, const GPtrArray *afters, const HaFenceOutlet *outlet,
             GError **error)
{
    g_autofree char *what = g_strdup_printf("fence device '%s'", outlet->name);
    g_auto(FenceAddress) device = fence_address_of(outlet);

    return check_peer(lockout, afters, (Peer){ what, device.host, device.protocol, device.port },
                      error);
}

/* Any node can become the one that fences another. */
static bool
check_fence_devices(const FirewallLockout *lockout, const GPtrArray *afters, GError **error)
{
    CfsClient *cfs = lockout->file->cfs;
    g_autofree char *text = cfs_read_or_empty(cfs, FENCE_FILE, NULL, error);
    g_autoptr(JsonObject) members = text != NULL ? firewall_nodes(cfs, error) : NULL;

    if (members == NULL) {
        return false;
    }
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
    g_autoptr(GList) names = json_object_get_members(members);
    for (const GList *name = names; name != NULL; name = name->next) {
        for (guint try = 0; ha_fence_device(config, name->data, try) != NULL; try++) {
            g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, name->data, try);

            for (guint i = 0; i < outlets->len; i++) {
                if (!check_outlet(lockout, afters, outlets->pdata[i], error)) {
                    return false;
                }
            }
        }
    }
    return true;
}

bool
firewall_lockout_check(FirewallLockout *lockout, GError **error)
{
    g_autoptr(GPtrArray) afters = g_ptr_array_new_with_free_func((GDestroyNotify)fw_ruleset_free);

    for (guint n = 0; n < lockout->nodes->len; n++) {
        const Node *node = &g_array_index(lockout->nodes, Node, n);
        FwRuleset *after = node->before != NULL ? compile_for(lockout->file->inputs, node) : NULL;

        g_ptr_array_add(afters, after);
        if (after != NULL && !after->enabled) {
            return true;
        }
    }
    return check_caller(lockout, afters, error) && check_storages(lockout, afters, error)
           && check_fence_devices(lockout, afters, error);
}
