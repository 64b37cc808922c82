#include "ops/network/peers.h"
#include <corosync/cmap.h>
#include <gio/gio.h>
#include <string.h>
#include "base/sorted.h"
#include "cfs/datacenter.h"
#include "cfs/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/connect.h"
#include "cluster/corosync_conf.h"
#include "firewall/facts.h"
#include "ops/network/probe.h"
#include "ops/stream_network.h"
#include "storage/core/endpoints.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "witness/client.h"

#define ISCSI_DIR "/sys/class/iscsi_connection"

enum {
    POLL_US = 50000,
    RETRY_US = 200000,
    REPORT_MS = 3000,
    FIRST_TRIES = 2,
    FRESH_PONGS = 2, /* the first may have been on its way during the change */
    NFS_PORT = 2049,
    SMB_PORT = 445,
    API_PORT = 8006,
};

typedef struct {
    char *name;
    char *prefix; /* of its keys in Corosync's statistics */
    uint64_t pongs, needed_pongs;
} Link;

/* A server or gateway. Each has its own thread, so that silent ones do not delay the others. */
typedef struct {
    char *name, *address;
    uint16_t port; /* 0: a gateway */
    int needed;    /* a level of probe.h */
    int level;     /* atomic: the best one in this round */
    int tries;     /* atomic: left in this round */
    GThread *thread;
} Host;

struct NetworkPeers {
    GPtrArray *links, *hosts;
    GPtrArray *networks; /* in which this node must keep an address */
    cmap_handle_t stats;
    bool has_stats;
    int isolation_ms;
    int64_t heard_ms; /* the last pong on any link */
};

/* ------------------------------------------------------------------ Corosync's links */

static void
link_free(gpointer data)
{
    Link *link = data;

    g_free(link->name);
    g_free(link->prefix);
    g_free(link);
}

static bool
is_connected(const NetworkPeers *peers, const char *prefix)
{
    g_autofree char *key = g_strconcat(prefix, "connected", NULL);
    uint8_t connected = 0;

    return cmap_get_uint8(peers->stats, key, &connected) == CS_OK && connected != 0;
}

/* A dead link counts as connected until its timeout, so only new pongs prove that it works. */
static void
count_pongs(NetworkPeers *peers)
{
    for (guint i = 0; i < peers->links->len; i++) {
        Link *link = peers->links->pdata[i];
        g_autofree char *key = g_strconcat(link->prefix, "rx_pong_packets", NULL);
        uint64_t pongs;

        if (cmap_get_uint64(peers->stats, key, &pongs) == CS_OK && pongs != link->pongs) {
            link->pongs = pongs;
            peers->heard_ms = q_clock_mono_ms();
        }
    }
}

static bool
check_address_stays(const NetworkChange *change, const char *host, int number, GError **error)
{
    g_autoptr(GArray) addresses = fw_prefixes_new();

    fw_resolve_host(host, addresses);
    return addresses->len != 1
           || !network_change_removes(change, &g_array_index(addresses, QCidr, 0).address)
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "cannot apply the network configuration: it removes %s, this node's "
                          "address on Corosync link %d; use --force 1 if that is intended",
                          host, number);
}

static bool
add_links(NetworkPeers *peers, const char *node, const NetworkChange *change, GError **error)
{
    g_autofree char *text = q_file_read_or_empty(COROSYNC_CONF_FILE);
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    CorosyncNode self;

    if (conf == NULL || !corosync_conf_node(conf, node, &self)) {
        return true;
    }
    peers->has_stats = CLUSTER_CONNECT(cmap_initialize_map(&peers->stats, CMAP_MAP_STATS)) == CS_OK;
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    for (int number = 0; number < COROSYNC_LINKS; number++) {
        for (guint i = 0; peers->has_stats && i < nodes->len; i++) {
            const CorosyncNode *other = &g_array_index(nodes, CorosyncNode, i);
            g_autofree char *prefix =
                g_strdup_printf("stats.knet.node%u.link%d.", other->id, number);

            if (other->id != self.id && is_connected(peers, prefix)) {
                Link *link = g_new0(Link, 1);
                link->name = g_strdup_printf("Corosync link %d to %s", number, other->name);
                link->prefix = g_steal_pointer(&prefix);
                g_ptr_array_add(peers->links, link);
            }
        }
        /* Also while the other nodes are offline: they could not return. */
        if (nodes->len > 1 && self.addr[number] != NULL
            && !check_address_stays(change, self.addr[number], number, error)) {
            return false;
        }
    }
    return true;
}

void
network_peers_limit_isolation(NetworkPeers *peers, int limit_ms)
{
    peers->isolation_ms = peers->links->len > 0 ? limit_ms : 0;
}

bool
network_peers_check_isolation(NetworkPeers *peers, GError **error)
{
    count_pongs(peers);
    return peers->isolation_ms == 0 || q_clock_mono_ms() - peers->heard_ms < peers->isolation_ms
           || q_set_error(error, Q_ERROR_UNREACHABLE,
                          "the node runs HA VMs and lost all Corosync links for %.1f s",
                          peers->isolation_ms / 1000.0);
}

/* ------------------------------------------------------------------ servers and gateways */

static gpointer
host_probe(gpointer data)
{
    Host *host = data;

    while (g_atomic_int_add(&host->tries, -1) > 0) {
        int level = host->port != 0 ? (int)network_probe_server(host->address, host->port)
                                    : (int)network_probe_gateway(host->address);

        g_atomic_int_set(&host->level, MAX(level, host->level));
        if (level >= host->needed) {
            break;
        }
        g_usleep(RETRY_US);
    }
    return NULL;
}

static void
host_join(Host *host)
{
    if (host->thread != NULL) {
        g_thread_join(g_steal_pointer(&host->thread));
    }
}

static void
host_start(Host *host, int tries)
{
    host_join(host);
    host->level = 0;
    host->tries = tries;
    host->thread = g_thread_new("probe", host_probe, host);
}

static void
host_free(gpointer data)
{
    Host *host = data;

    host_join(host);
    g_free(host->name);
    g_free(host->address);
    g_free(host);
}

static void
add_host(NetworkPeers *peers, const char *what, const char *address, uint16_t port)
{
    for (guint i = 0; i < peers->hosts->len; i++) {
        const Host *known = peers->hosts->pdata[i];

        if (known->port == port && strcmp(known->address, address) == 0) {
            return;
        }
    }
    Host *host = g_new0(Host, 1);
    host->name = g_strdup_printf("%s %s", what, address);
    host->address = g_strdup(address);
    host->port = port;
    host->needed = port != 0 ? (int)SERVER_ECHOES_FULL_SIZE : (int)GATEWAY_ECHOES;
    g_ptr_array_add(peers->hosts, host);
    host_start(host, FIRST_TRIES);
}

/* Names are resolved now, because the change may cut off the name server. */
static void
add_server(NetworkPeers *peers, const char *what, const char *name, uint16_t port)
{
    g_autoptr(GArray) addresses = fw_prefixes_new();

    fw_resolve_host(name, addresses);
    for (guint i = 0; port != 0 && i < addresses->len; i++) {
        add_host(peers, what, Q_IP_TEXT(&g_array_index(addresses, QCidr, i).address), port);
    }
}

static void
add_storages(NetworkPeers *peers, CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_read(cfs, "storage.cfg", NULL, NULL, NULL);
    g_autofree char *ceph_conf = cfs_read(cfs, "ceph.conf", NULL, NULL, NULL);
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *storage = storage_config_find(config, ids->pdata[i], NULL);

        if (storage_section_is_disabled(storage) || !storage_section_is_on(storage, node)) {
            continue;
        }
        g_autofree char *what = g_strdup_printf("storage '%s' at", (char *)ids->pdata[i]);
        g_autoptr(GArray) servers = storage_endpoints(storage, ceph_conf);
        for (guint n = 0; n < servers->len; n++) {
            const StorageEndpoint *server = &g_array_index(servers, StorageEndpoint, n);

            add_server(peers, what, server->host, server->port);
        }
    }
}

static void
add_witness(NetworkPeers *peers, CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, WITNESS_FILE, NULL, NULL, NULL);
    g_auto(WitnessConf) conf = { 0 };
    g_autoptr(GSocketConnectable) witness =
        witness_conf_parse(text, &conf) ? g_network_address_parse(conf.address, WITNESS_PORT, NULL)
                                        : NULL;

    if (witness != NULL) {
        add_server(peers, "the witness at",
                   g_network_address_get_hostname(G_NETWORK_ADDRESS(witness)),
                   g_network_address_get_port(G_NETWORK_ADDRESS(witness)));
    }
}

/* @key: "migration" or "replication" */
static void
add_stream_network(NetworkPeers *peers, Ops *ops, const char *key)
{
    g_autofree char *network = datacenter_network(ops->cfs, key);
    g_autofree char *own = network != NULL ? stream_address_here(network, NULL) : NULL;

    if (own == NULL
        || g_ptr_array_find_with_equal_func(peers->networks, network, g_str_equal, NULL)) {
        return;
    }
    g_ptr_array_add(peers->networks, g_strdup(network));
    ops_log(ops, "must keep: an address in the %s network %s", key, network);
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    g_hash_table_remove(online, ops->node);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        g_autofree char *what = g_strdup_printf("the %s network to %s at", key, node);
        g_autofree char *address = stream_address_there(ops, node, network, NULL);

        if (address != NULL) {
            add_server(peers, what, address, API_PORT);
        } else {
            ops_log(ops, "already unreachable: the %s network to %s", key, node);
        }
    }
}

/* A directory or volume group may be on a server that storage.cfg does not name. */
static void
add_kernel_clients(NetworkPeers *peers)
{
    g_autofree char *mounts = q_file_read_or_empty("/proc/self/mounts");
    g_autoptr(GRegex) remote =
        g_regex_new(" (nfs4?|cifs|smb3) \\S*,addr=([^, ]+)", G_REGEX_RAW, 0, NULL);
    g_autoptr(GPtrArray) sessions = q_dir_names(ISCSI_DIR, "connection*");
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(remote, mounts, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_auto(GStrv) parts = g_match_info_fetch_all(match);

        add_server(peers, "file server", parts[2],
                   g_str_has_prefix(parts[1], "nfs") ? NFS_PORT : SMB_PORT);
    }
    for (guint i = 0; i < sessions->len; i++) {
        g_autofree char *address_path =
            g_build_filename(ISCSI_DIR, sessions->pdata[i], "persistent_address", NULL);
        g_autofree char *port_path =
            g_build_filename(ISCSI_DIR, sessions->pdata[i], "persistent_port", NULL);
        g_autofree char *address = q_file_read_or_empty(address_path);
        g_autofree char *port = q_file_read_or_empty(port_path);

        add_server(peers, "iSCSI portal", g_strchomp(address),
                   (uint16_t)g_ascii_strtoull(port, NULL, 10));
    }
}

/* ------------------------------------------------------------------ all of them */

NetworkPeers *
network_peers_find(Ops *ops, const NetworkChange *change, GError **error)
{
    g_autoptr(NetworkPeers) peers = g_new0(NetworkPeers, 1);
    g_autoptr(GPtrArray) gateways = network_probe_gateways(change->state);
    CfsClient *cfs = ops_cfs(ops, NULL);

    peers->links = g_ptr_array_new_with_free_func(link_free);
    peers->hosts = g_ptr_array_new_with_free_func(host_free);
    peers->networks = g_ptr_array_new_with_free_func(g_free);
    if (!add_links(peers, ops->node, change, error)) {
        return NULL;
    }
    if (cfs != NULL) {
        add_storages(peers, cfs, ops->node);
        add_witness(peers, cfs);
        add_stream_network(peers, ops, "migration");
        add_stream_network(peers, ops, "replication");
    }
    add_kernel_clients(peers);
    for (guint i = 0; i < gateways->len; i++) {
        add_host(peers, "gateway", q_json_string(gateways->pdata[i], "gateway", ""), 0);
    }
    for (guint i = 0; i < peers->links->len; i++) {
        ops_log(ops, "must keep: %s", ((Link *)peers->links->pdata[i])->name);
    }
    for (guint i = 0; i < peers->hosts->len; i++) {
        Host *host = peers->hosts->pdata[i];

        host_join(host);
        host->needed = host->level;
        ops_log(ops, "%s: %s", host->needed > 0 ? "must keep" : "already unreachable", host->name);
    }
    return g_steal_pointer(&peers);
}

void
network_peers_free(NetworkPeers *peers)
{
    if (peers != NULL) {
        if (peers->has_stats) {
            cmap_finalize(peers->stats);
        }
        g_ptr_array_unref(peers->links);
        g_ptr_array_unref(peers->hosts);
        g_ptr_array_unref(peers->networks);
        g_free(peers);
    }
}

/* Returns: (transfer full) (nullable): the peers that have not responded in this round */
static char *
list_missing(const NetworkPeers *peers)
{
    GString *names = g_string_new(NULL);

    for (guint i = 0; i < peers->links->len; i++) {
        const Link *link = peers->links->pdata[i];

        if (link->pongs < link->needed_pongs || !is_connected(peers, link->prefix)) {
            g_string_append_printf(names, "%s%s", names->len > 0 ? ", " : "", link->name);
        }
    }
    for (guint i = 0; i < peers->hosts->len; i++) {
        Host *host = peers->hosts->pdata[i];
        int level = g_atomic_int_get(&host->level);

        if (level < host->needed) {
            g_string_append_printf(names, "%s%s%s", names->len > 0 ? ", " : "", host->name,
                                   host->port != 0 && level == SERVER_CONNECTS
                                       ? " (large packets only: check the MTU)"
                                       : "");
        }
    }
    for (guint i = 0; i < peers->networks->len; i++) {
        const char *network = peers->networks->pdata[i];
        g_autofree char *own = stream_address_here(network, NULL);

        if (own == NULL) {
            g_string_append_printf(names, "%sits address in %s", names->len > 0 ? ", " : "",
                                   network);
        }
    }
    return g_string_free(names, names->len == 0);
}

static bool
poll_peers(NetworkPeers *peers, Ops *ops, int timeout_ms, GError **error)
{
    int64_t started_ms = q_clock_mono_ms(), report_ms = REPORT_MS;

    while (network_peers_check_isolation(peers, error)) {
        g_autofree char *missing = list_missing(peers);
        int64_t waited_ms = q_clock_mono_ms() - started_ms;

        if (missing == NULL) {
            return true;
        }
        if (waited_ms >= timeout_ms) {
            return q_set_error(error, Q_ERROR_UNREACHABLE, "the node lost %s", missing);
        }
        if (waited_ms >= report_ms) {
            ops_log(ops, "waiting for %s (%d of %d s)", missing, (int)(waited_ms / 1000),
                    timeout_ms / 1000);
            report_ms += REPORT_MS;
        }
        g_usleep(POLL_US);
    }
    return false;
}

bool
network_peers_wait(NetworkPeers *peers, Ops *ops, int timeout_ms, GError **error)
{
    ops_log(ops, "checking the connections");
    count_pongs(peers);
    for (guint i = 0; i < peers->links->len; i++) {
        Link *link = peers->links->pdata[i];

        link->needed_pongs = link->pongs + FRESH_PONGS;
    }
    for (guint i = 0; i < peers->hosts->len; i++) {
        Host *host = peers->hosts->pdata[i];

        host_start(host, host->needed > 0 ? INT_MAX : 0);
    }
    bool ok = poll_peers(peers, ops, timeout_ms, error);
    /* The threads are joined later, so that a rollback starts at once. */
    for (guint i = 0; i < peers->hosts->len; i++) {
        g_atomic_int_set(&((Host *)peers->hosts->pdata[i])->tries, 0);
    }
    return ok;
}
