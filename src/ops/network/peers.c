#include "ops/network/peers.h"
#include <corosync/cmap.h>
#include <netinet/in.h>
#include <string.h>
#include "cluster/connect.h"
#include "firewall/facts.h"
#include "firewall/load_flows.h"
#include "guest/qemu/process.h"
#include "ops/network/probe.h"
#include "sdn/node.h"
#include "sys/clock.h"
#include "sys/local_address.h"
#include "sys/wait.h"

enum {
    POLL_MS = 50,
    RETRY_US = 200000,
    REPORT_MS = 3000,
    FIRST_TRIES = 2,
    FRESH_PONGS = 2, /* the first may have been on its way during the change */
    RESOLVE_MS = 30000,
    RECONNECT_MS = 10000,
};

typedef struct {
    char *name;
    char *prefix; /* of its keys in Corosync's statistics */
    uint32_t node_id;
    uint64_t pongs, needed_pongs;
} Link;

typedef enum {
    BY_CONNECTION,
    BY_ECHO, /* UDP shows nothing, and a fence device may allow only one session */
    AS_GATEWAY,
} Method;

/* A server or gateway. Each has its own thread, so that silent ones do not delay the others. */
typedef struct {
    char *name, *address;
    Method method;
    uint16_t port;
    uint32_t vmid; /* not 0: the health probe of this VM */
    int needed;    /* a level of probe.h */
    int level;     /* atomic: the best one in this round */
    int tries;     /* atomic: left in this round */
    GThread *thread;
} Host;

struct NetworkPeers {
    GPtrArray *links, *hosts;
    GPtrArray *networks; /* in which this node must keep an address */
    FlowSources *sources;
    GPtrArray *zones;    /* SdnItem: those in use that the node can run before the change */
    GArray *other_nodes; /* (nullable): for sdn_node_read() */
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

/* Also while the other nodes are offline: they could not return. */
static bool
check_address_stays(const NetworkChange *change, const Flow *link, GError **error)
{
    return link->addresses->len != 1
           || !network_change_removes(change, &g_array_index(link->addresses, QCidr, 0).address)
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "cannot apply the network configuration: it removes %s, this node's "
                          "address on Corosync link %d; use --force 1 if that is intended",
                          link->host, link->link);
}

static void
add_link(NetworkPeers *peers, const Flow *flow)
{
    if (peers->has_stats) {
        Link *link = g_new0(Link, 1);

        link->name = g_strdup(flow->what);
        link->prefix = g_strdup_printf("stats.knet.node%u.link%d.", flow->node_id, flow->link);
        link->node_id = flow->node_id;
        g_ptr_array_add(peers->links, link);
    }
}

/* Returns: (nullable): a link that is down, to a node that another link reaches */
static const Link *
find_interrupted_link(const NetworkPeers *peers)
{
    for (guint i = 0; i < peers->links->len; i++) {
        const Link *link = peers->links->pdata[i];

        for (guint j = 0; j < peers->links->len && !is_connected(peers, link->prefix); j++) {
            const Link *other = peers->links->pdata[j];

            if (other->node_id == link->node_id && is_connected(peers, other->prefix)) {
                return link;
            }
        }
    }
    return NULL;
}

/* After a change on another node, Corosync needs a few pings to connect its links again. */
static void
keep_connected_links(NetworkPeers *peers, Ops *ops)
{
    QWait wait = q_wait_begin(RECONNECT_MS, POLL_MS);
    const Link *link = find_interrupted_link(peers);

    if (link != NULL) {
        ops_log(ops, "%s is down: waiting up to %d s for it", link->name, RECONNECT_MS / 1000);
    }
    while (find_interrupted_link(peers) != NULL && q_wait_pause(&wait, NULL)) {
    }
    for (guint i = 0; i < peers->links->len;) {
        link = peers->links->pdata[i];
        if (is_connected(peers, link->prefix)) {
            ops_log(ops, "must keep: %s", link->name);
            i++;
        } else {
            ops_log(ops, "already unreachable: %s", link->name);
            g_ptr_array_remove_index(peers->links, i);
        }
    }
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

static int
probe_once(const Host *host)
{
    switch (host->method) {
    case BY_CONNECTION:
        return (int)network_probe_server(host->address, host->port,
                                         host->vmid != 0 ? FLOW_PROBE_MARK : 0);
    case BY_ECHO:
        return (int)network_probe_host(host->address);
    default:
        return (int)network_probe_gateway(host->address);
    }
}

static gpointer
host_probe(gpointer data)
{
    Host *host = data;

    while (g_atomic_int_add(&host->tries, -1) > 0) {
        int level = probe_once(host);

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
add_host(NetworkPeers *peers, const Flow *flow, const char *address)
{
    Method method = flow->kind == FLOW_GATEWAY                                  ? AS_GATEWAY
                    : flow->protocol == IPPROTO_TCP && flow->kind != FLOW_FENCE ? BY_CONNECTION
                                                                                : BY_ECHO;
    uint16_t port = method == BY_CONNECTION ? flow->port : 0;

    for (guint i = 0; i < peers->hosts->len; i++) {
        const Host *known = peers->hosts->pdata[i];

        if (known->method == method && known->port == port
            && strcmp(known->address, address) == 0) {
            return;
        }
    }
    Host *host = g_new0(Host, 1);
    host->name = g_strdup_printf("%s%s %s", flow->what, method == AS_GATEWAY ? "" : " at", address);
    host->address = g_strdup(address);
    host->method = method;
    host->port = port;
    host->vmid = flow->vmid;
    host->needed = method == BY_CONNECTION ? (int)SERVER_ECHOES_FULL_SIZE : (int)GATEWAY_ECHOES;
    g_ptr_array_add(peers->hosts, host);
    host_start(host, FIRST_TRIES);
}

static bool
runs_here(uint32_t vmid)
{
    return guest_process(vmid, &(GuestProcess){ 0 });
}

/* ------------------------------------------------------------------ addresses and devices */

static void
add_stream_network(NetworkPeers *peers, Ops *ops, const Flow *own)
{
    g_autofree char *network = g_strdup(Q_CIDR_TEXT(&own->network));

    ops_log(ops, "must keep: an address in the network %s, for migration or replication", network);
    g_ptr_array_add(peers->networks, g_steal_pointer(&network));
}

/* Returns: (transfer full) (nullable): what SDN could make of the node's devices now */
static SdnPlan *
plan_sdn(const NetworkPeers *peers)
{
    const FlowSources *sources = peers->sources;
    g_autoptr(SdnHost) host =
        sdn_node_read(sources->sdn, sources->local_node, "", peers->other_nodes, NULL);

    return host != NULL ? sdn_plan_new(sources->sdn, host) : NULL;
}

static void
add_zones(NetworkPeers *peers, Ops *ops, const GPtrArray *flows)
{
    g_autoptr(SdnPlan) plan = NULL;

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        if (flow->kind != FLOW_ZONE || flow->is_optional) {
            continue;
        }
        if (plan == NULL) {
            g_clear_pointer(&peers->other_nodes, g_array_unref);
            peers->other_nodes = sdn_node_others(ops->cfs);
            plan = plan_sdn(peers);
        }
        const SdnItem *zone = sdn_config_find(peers->sources->sdn, SDN_ZONE, flow->zone);
        if (plan != NULL && !g_hash_table_contains(plan->faults, zone->subject)) {
            g_ptr_array_add(peers->zones, (gpointer)zone);
            ops_log(ops, "must keep: the devices of %s", flow->what);
        }
    }
}

static void
list_lost_zones(const NetworkPeers *peers, GString *names)
{
    g_autoptr(SdnPlan) plan = peers->zones->len > 0 ? plan_sdn(peers) : NULL;

    for (guint i = 0; plan != NULL && i < peers->zones->len; i++) {
        const SdnItem *zone = peers->zones->pdata[i];
        const char *why = g_hash_table_lookup(plan->faults, zone->subject);

        if (why != NULL) {
            const char *cause = strstr(why, ": "); /* it follows the zone's name */

            g_string_append_printf(names, "%szone '%s' (%s)", names->len > 0 ? ", " : "", zone->id,
                                   cause != NULL ? cause + strlen(": ") : why);
        }
    }
}

/* ------------------------------------------------------------------ all of them */

static bool
is_own_address(const QIp *address)
{
    FwRoute route = fw_route_to(NULL, address);

    return q_ip_compare(&route.source, address) == 0;
}

/* A rollback would come only after the zone's VMs have been cut off for the whole timeout. */
static bool
check_zone_keeps(const NetworkChange *change, const Flow *flow, GError **error)
{
    const char *lost = NULL;

    if (flow->kind == FLOW_ZONE && flow->device != NULL
        && interfaces_has(change->before, flow->device)
        && !interfaces_has(change->after, flow->device)) {
        lost = flow->device;
    }
    if (flow->kind == FLOW_SDN && flow->addresses->len == 1
        && network_change_removes(change, &g_array_index(flow->addresses, QCidr, 0).address)) {
        lost = flow->host;
    }
    return lost == NULL
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "cannot apply the network configuration: it removes %s, which %s needs; "
                          "use --force 1 if that is intended",
                          lost, flow->what);
}

static bool
add_flow(NetworkPeers *peers, Ops *ops, const NetworkChange *change, const Flow *flow,
         GError **error)
{
    bool is_own = g_strcmp0(flow->node, ops->node) == 0;

    if (!flow->is_optional && !check_zone_keeps(change, flow, error)) {
        return false;
    }
    if (flow->is_optional || flow->host == NULL || flow->incoming
        || (flow->kind == FLOW_PROBE && !runs_here(flow->vmid))) {
        return true;
    }
    if (flow->kind == FLOW_COROSYNC) {
        if (!is_own) {
            add_link(peers, flow);
        }
        return !is_own || check_address_stays(change, flow, error);
    }
    if (flow->kind == FLOW_STREAM && is_own) {
        add_stream_network(peers, ops, flow);
    }
    for (guint i = 0; !is_own && i < flow->addresses->len; i++) {
        const QIp *address = &g_array_index(flow->addresses, QCidr, i).address;

        /* The peers of a zone include the node itself. list_lost_zones() checks that address. */
        if (flow->kind != FLOW_SDN || !is_own_address(address)) {
            add_host(peers, flow, Q_IP_TEXT(address));
        }
    }
    return true;
}

/* Names are resolved now, because the change may cut off the name server. */
static GPtrArray *
read_flows(NetworkPeers *peers, Ops *ops, const NetworkChange *change)
{
    g_autoptr(GPtrArray) gateways = network_probe_gateways(change->state);
    g_autoptr(GError) error = NULL;

    peers->sources = fw_flow_sources_read(ops_cfs(ops, NULL), ops->node, &error);
    if (peers->sources == NULL) {
        ops_warn(ops, "only Corosync, mounts and gateways will be checked: %s", error->message);
        peers->sources = fw_flow_sources_read(NULL, ops->node, NULL);
    }
    for (guint i = 0; i < gateways->len; i++) {
        flows_add(peers->sources->local_flows,
                  &(Flow){ FLOW_GATEWAY, "gateway",
                           .host = q_json_string(gateways->pdata[i], "gateway", "") });
    }
    GPtrArray *flows = flows_required(peers->sources, ops->node);
    fw_flows_resolve(flows, RESOLVE_MS);
    return flows;
}

NetworkPeers *
network_peers_find(Ops *ops, const NetworkChange *change, GError **error)
{
    g_autoptr(NetworkPeers) peers = g_new0(NetworkPeers, 1);
    g_autoptr(GPtrArray) flows = read_flows(peers, ops, change);
    const CorosyncConf *corosync = peers->sources->corosync;

    peers->links = g_ptr_array_new_with_free_func(link_free);
    peers->hosts = g_ptr_array_new_with_free_func(host_free);
    peers->networks = g_ptr_array_new_with_free_func(g_free);
    peers->zones = g_ptr_array_new();
    peers->has_stats =
        corosync != NULL && corosync_conf_node(corosync, ops->node, NULL)
        && CLUSTER_CONNECT(cmap_initialize_map(&peers->stats, CMAP_MAP_STATS)) == CS_OK;
    for (guint i = 0; i < flows->len; i++) {
        if (!add_flow(peers, ops, change, flows->pdata[i], error)) {
            return NULL;
        }
    }
    add_zones(peers, ops, flows);
    keep_connected_links(peers, ops);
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
        g_ptr_array_unref(peers->zones);
        g_clear_pointer(&peers->other_nodes, g_array_unref);
        flow_sources_free(peers->sources);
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

        if (level < host->needed && (host->vmid == 0 || runs_here(host->vmid))) {
            g_string_append_printf(names, "%s%s%s", names->len > 0 ? ", " : "", host->name,
                                   host->method == BY_CONNECTION && level == SERVER_CONNECTS
                                       ? " (large packets only: check the MTU)"
                                       : "");
        }
    }
    for (guint i = 0; i < peers->networks->len; i++) {
        const char *network = peers->networks->pdata[i];
        g_autofree char *own = q_local_address(network, NULL);

        if (own == NULL) {
            g_string_append_printf(names, "%sits address in %s", names->len > 0 ? ", " : "",
                                   network);
        }
    }
    list_lost_zones(peers, names);
    return g_string_free(names, names->len == 0);
}

static bool
poll_peers(NetworkPeers *peers, Ops *ops, int timeout_ms, GError **error)
{
    int64_t started_ms = q_clock_mono_ms(), report_ms = REPORT_MS;
    QWait wait = q_wait_begin(timeout_ms, POLL_MS);

    while (network_peers_check_isolation(peers, error)) {
        g_autofree char *missing = list_missing(peers);
        int64_t waited_ms = q_clock_mono_ms() - started_ms;

        if (missing == NULL) {
            return true;
        }
        if (waited_ms >= report_ms && waited_ms < timeout_ms) {
            ops_log(ops, "waiting for %s (%d of %d s)", missing, (int)(waited_ms / 1000),
                    timeout_ms / 1000);
            report_ms += REPORT_MS;
        }
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_UNREACHABLE, "the node lost %s", missing);
        }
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
