#include <string.h>
#include "base/ip.h"
#include "cfs/client/queries.h"
#include "cluster/host_address.h"
#include "cluster/link_flaps.h"
#include "cluster/probe.h"
#include "monitor/core/finding.h"
#include "ops/cluster/membership.h"
#include "ops/cluster/tree.h"
#include "sys/wait.h"

enum { LINK_UP_MS = 20000, LINK_UP_TOKENS = 3, POLL_MS = 200 };

typedef struct {
    const ClusterAddLink *args;
    GHashTable *addresses; /* node name -> its address on the new link */
    int link;
} NewLink;

void
cluster_warn_single_link(Ops *ops)
{
    /* Its own connection: cfsd has been restarted by the create or join. */
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", NULL);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, NULL) : NULL;

    /* Not ops_warn(): clients expect the task to end with OK. */
    if (conf != NULL && corosync_conf_link_count(conf) == 1) {
        g_autoptr(JsonObject) finding = FINDING_NEW(FINDING_SINGLE_LINK);
        g_autofree char *line = finding_line(finding);

        ops_log(ops, "WARNING: %s", line);
    }
}

/* ------------------------------------------------------------------ addresses */

/* Returns: (transfer full): the addresses that are configured on the interfaces of @node */
static char **
addresses_of(Ops *ops, const char *node, GError **error)
{
    if (strcmp(node, ops->node) == 0) {
        return host_addresses();
    }
    g_autofree char *path = g_strdup_printf("/nodes/%s/addresses", node);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(JsonNode) answer =
        ops->host->call_node(ops->data, node, "GET", path, parameters, error);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    if (answer == NULL) {
        q_prefix_error(error, "every node must be online; asking '%s' for its addresses: ", node);
        return NULL;
    }
    JsonArray *list = JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;
    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        g_strv_builder_add(builder, q_json_string_at(list, i));
    }
    return g_strv_builder_end(builder);
}

static bool
parse_pair(const CorosyncConf *conf, const char *word, GHashTable *ranges, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(word, "=", 2);
    CorosyncNode node;
    QIp address;

    if (g_strv_length(parts) != 2 || !q_ip_parse(parts[1], &address)) {
        return q_error_blame(error, "addresses",
                             "'%s': expected one network, such as 10.0.1.0/24, or NODE=IP-ADDRESS "
                             "for every node",
                             word);
    }
    if (!corosync_conf_node(conf, parts[0], &node) || strcmp(node.name, parts[0]) != 0) {
        return q_error_blame(error, "addresses", "'%s' is not a node of this cluster", parts[0]);
    }
    QCidr single = q_cidr_of(&address);
    return g_hash_table_insert(ranges, g_strdup(parts[0]), g_memdup2(&single, sizeof single))
           || q_error_blame(error, "addresses", "node '%s' is given twice", parts[0]);
}

/* Fills @ranges: node name -> the QCidr in which its address lies. */
static bool
parse_ranges(const CorosyncConf *conf, char **words, GHashTable *ranges, GError **error)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    QCidr network;

    if (g_strv_length(words) == 1 && strchr(words[0], '/') != NULL
        && q_cidr_parse(words[0], &network)) {
        network = q_cidr_network(&network);
        for (guint i = 0; i < nodes->len; i++) {
            g_hash_table_insert(ranges, g_strdup(g_array_index(nodes, CorosyncNode, i).name),
                                g_memdup2(&network, sizeof network));
        }
        return true;
    }
    for (int i = 0; words[i] != NULL; i++) {
        if (!parse_pair(conf, words[i], ranges, error)) {
            return false;
        }
    }
    return true;
}

/* Returns: (transfer full): the one address of @node in @range */
static char *
find_address(Ops *ops, const char *node, const QCidr *range, GError **error)
{
    g_auto(GStrv) addresses = addresses_of(ops, node, error);
    const char *found = NULL;
    QIp address;

    for (int i = 0; addresses != NULL && addresses[i] != NULL; i++) {
        if (!q_ip_parse(addresses[i], &address) || !q_cidr_contains(range, &address)) {
            continue;
        }
        if (found != NULL && strcmp(found, addresses[i]) != 0) {
            q_error_blame(error, "addresses",
                          "node '%s' has both %s and %s; give NODE=IP-ADDRESS for every node", node,
                          found, addresses[i]);
            return NULL;
        }
        found = addresses[i];
    }
    if (addresses != NULL && found == NULL) {
        q_error_blame(
            error, "addresses",
            "no interface of node '%s' has an address that matches %s; configure it first", node,
            Q_CIDR_TEXT(range));
    }
    return g_strdup(found);
}

/* Corosync refuses a link that mixes address families, or has one that `ip_version` excludes. */
static bool
check_family(const CorosyncConf *conf, int family, int *seen, GError **error)
{
    const char *version = corosync_conf_get(conf, "totem", "ip_version");

    if (*seen != 0 && *seen != family) {
        return q_error_blame(error, "addresses", "one link cannot mix IPv4 and IPv6 addresses");
    }
    *seen = family;
    return g_strcmp0(version, family == 4 ? "ipv6" : "ipv4") != 0
           || q_error_blame(error, "addresses", "corosync.conf has 'ip_version: %s'", version);
}

static bool
find_addresses(Ops *ops, const CorosyncConf *conf, NewLink *link, GError **error)
{
    g_autoptr(GHashTable) ranges = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    int family = 0;

    if (!parse_ranges(conf, link->args->addresses, ranges, error)) {
        return false;
    }
    for (guint i = 0; i < nodes->len; i++) {
        const char *name = g_array_index(nodes, CorosyncNode, i).name;
        const QCidr *range = g_hash_table_lookup(ranges, name);

        if (range == NULL) {
            return q_error_blame(error, "addresses", "no address is given for node '%s'", name);
        }
        char *address = check_family(conf, range->address.family, &family, error)
                            ? find_address(ops, name, range, error)
                            : NULL;
        if (address == NULL) {
            return false;
        }
        g_hash_table_insert(link->addresses, g_strdup(name), address);
    }
    return true;
}

/* ------------------------------------------------------------------ the change */

static bool
check_all_online(CfsClient *cfs, const CorosyncConf *conf, GError **error)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);

    for (guint i = 0; i < nodes->len; i++) {
        const char *name = g_array_index(nodes, CorosyncNode, i).name;

        if (!g_hash_table_contains(online, name)) {
            return q_set_error(error, Q_ERROR_UNREACHABLE,
                               "cannot add a link: node '%s' is offline, so its address cannot be "
                               "checked; every node must be online",
                               name);
        }
    }
    return true;
}

static bool
choose_number(const CorosyncNode *node, NewLink *link, GError **error)
{
    link->link = (int)MAX(link->args->link, 0);
    while (link->args->link < 0 && link->link < COROSYNC_LINKS && node->addr[link->link] != NULL) {
        link->link++;
    }
    if (link->link == COROSYNC_LINKS) {
        return q_set_error(error, Q_ERROR_INVALID, "Corosync has no more than %d links",
                           COROSYNC_LINKS);
    }
    return node->addr[link->link] == NULL
           || q_error_blame(error, "link", "link %d already exists", link->link);
}

static bool
change_conf(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    NewLink *link = data;
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    const char *transport = corosync_conf_get(conf, "totem", "transport");

    if (transport != NULL && strcmp(transport, "knet") != 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "transport '%s' of corosync.conf has only one link; knet has several",
                           transport);
    }
    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        const char *address = g_hash_table_lookup(link->addresses, node->name);

        if (address == NULL) {
            return q_set_error(error, Q_ERROR_BUSY, "node '%s' has just joined; retry", node->name);
        }
        if (corosync_conf_node(conf, address, NULL)) {
            return q_error_blame(error, "addresses", "%s is already the address of a link",
                                 address);
        }
    }
    if (!check_all_online(cfs, conf, error)
        || !choose_number(&g_array_index(nodes, CorosyncNode, 0), link, error)) {
        return false;
    }
    corosync_conf_add_link(conf, link->link, (int)link->args->priority, link->addresses);
    return true;
}

/* Returns: (transfer full): the nodes that this one does not reach over @link; "" if none */
static char *
unreached_nodes(const char *own, const GArray *nodes, int link)
{
    g_autoptr(GArray) peers = link_peers_read();
    GString *names = g_string_new(NULL);

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        bool up = strcmp(node->name, own) == 0;

        for (guint k = 0; k < peers->len; k++) {
            const LinkPeer *peer = &g_array_index(peers, LinkPeer, k);
            up = up || (peer->id == node->id && peer->connected[link]);
        }
        if (!up) {
            g_string_append_printf(names, "%s%s", names->len > 0 ? ", " : "", node->name);
        }
    }
    return g_string_free(names, FALSE);
}

static bool
await_link(Ops *ops, const CorosyncConf *conf, int link, GError **error)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    QWait wait =
        q_wait_begin(LINK_UP_MS + (LINK_UP_TOKENS * corosync_conf_token_ms(conf)), POLL_MS);

    for (;;) {
        g_autofree char *unreached = unreached_nodes(ops->node, nodes, link);

        if (unreached[0] == '\0') {
            ops_log(ops, "link %d is up", link);
            return true;
        }
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_UNREACHABLE,
                               "link %d is in corosync.conf, but does not reach %s; Corosync uses "
                               "it once it does: check cables, routes and UDP port %d",
                               link, unreached, PROBE_PORT + link);
        }
    }
}

bool
cluster_add_link(Ops *ops, const ClusterAddLink *args, GError **error)
{
    g_autoptr(GHashTable) addresses =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    NewLink link = { .args = args, .addresses = addresses };
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autoptr(CorosyncConf) fresh = NULL;

    if (conf == NULL || !check_all_online(cfs, conf, error)
        || !find_addresses(ops, conf, &link, error)
        || !cluster_tree_change(cfs, change_conf, &link, &fresh, error)) {
        return false;
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(fresh);
    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        ops_log(ops, "link %d: %s has %s", link.link, node->name, node->addr[link.link]);
    }
    if (strcmp(corosync_conf_link_mode(conf), corosync_conf_link_mode(fresh)) != 0) {
        ops_log(ops,
                "WARNING: link_mode is now '%s', so that %s. To apply it, " COROSYNC_RESTART_ADVICE,
                corosync_conf_link_mode(fresh),
                corosync_conf_has_priorities(fresh) ? "the priority has an effect"
                                                    : "Corosync uses all links at once");
    }
    return await_link(ops, fresh, link.link, error);
}
