#include "flows/required.h"
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <string.h>
#include "base/network_fs.h"
#include "ha/core/fencing/fence_address.h"
#include "ha/core/model/env.h"
#include "ha/core/model/probe.h"
#include "sdn/core/filter.h"
#include "storage/core/endpoints.h"

enum { DNS_PORT = 53, SMB_PORT = 445, NFS_PORT = 2049, QNETD_PORT = 5403, API_PORT = 8006 };
enum { COROSYNC_PING_PORT = 5404, COROSYNC_LAST_PORT = 5412 }; /* with the standard ports */
enum { STREAM_FIRST_PORT = 60000, STREAM_LAST_PORT = 60050 };

#define ADD(flows, ...) flows_add((flows), &(Flow){ __VA_ARGS__ })

/* ------------------------------------------------------------------ the sources */

static void
node_free(gpointer data)
{
    FlowNode *node = data;

    g_free(node->name);
    g_free(node->address);
    g_clear_pointer(&node->addresses, g_array_unref);
    g_free(node);
}

FlowSources *
flow_sources_new(const char *local_node)
{
    FlowSources *sources = g_new0(FlowSources, 1);

    sources->nodes = g_ptr_array_new_with_free_func(node_free);
    sources->probes = flows_new();
    sources->local_node = g_strdup(local_node);
    sources->local_flows = flows_new();
    return sources;
}

void
flow_sources_free(FlowSources *sources)
{
    if (sources == NULL) {
        return;
    }
    g_ptr_array_unref(sources->nodes);
    corosync_conf_free(sources->corosync);
    g_free(sources->witness);
    g_clear_pointer(&sources->storages, storage_config_free);
    g_free(sources->ceph_conf);
    g_clear_pointer(&sources->fence, ha_fence_free);
    g_ptr_array_unref(sources->probes);
    g_clear_pointer(&sources->sdn, sdn_config_free);
    g_free(sources->local_node);
    g_free(sources->mounts);
    g_ptr_array_unref(sources->local_flows);
    g_free(sources->resolv_conf);
    g_free(sources->hosts);
    g_free(sources);
}

FlowNode *
flow_sources_add_node(FlowSources *sources, const char *name, const char *address)
{
    FlowNode *node = g_new0(FlowNode, 1);

    node->name = g_strdup(name);
    node->address = g_strdup(address);
    g_ptr_array_add(sources->nodes, node);
    return node;
}

void
flow_sources_set_resources(FlowSources *sources, const char *text)
{
    /* The file changes with every start and stop, and is large in a large cluster. */
    bool has_probes = text != NULL && strstr(text, "probe") != NULL;
    g_autoptr(QSectionConfig) config = q_section_config_parse(has_probes ? text : "");
    const GPtrArray *resources = q_section_config_sections(config);

    g_ptr_array_set_size(sources->probes, 0);
    for (guint i = 0; i < resources->len; i++) {
        const QSection *resource = resources->pdata[i];
        const char *value = q_section_get(resource, "probe", NULL);
        g_autoptr(HaProbe) probe = value != NULL ? ha_probe_parse(value, NULL) : NULL;

        if (probe == NULL || (probe->type != HA_PROBE_TCP && probe->type != HA_PROBE_HTTP)
            || q_is_word_of("ignored disabled", q_section_get(resource, "state", "started"))) {
            continue;
        }
        g_autofree char *sid = g_strconcat("vm:", q_section_id(resource), NULL);
        uint32_t vmid = ha_sid_vmid(sid);
        g_autofree char *what = g_strdup_printf("the health probe of VM %u", vmid);
        ADD(sources->probes, FLOW_PROBE, what, .host = probe->address, .protocol = IPPROTO_TCP,
            .port = (uint16_t)probe->port, .vmid = vmid);
    }
}

/* ------------------------------------------------------------------ between the nodes */

/* They are also open on a node that is in no cluster yet. */
static void
add_node_ports(GPtrArray *flows, const CorosyncConf *conf)
{
    bool is_standard = true;

    for (int link = 0; conf != NULL && link < COROSYNC_LINKS; link++) {
        is_standard = is_standard && corosync_conf_link_port(conf, link) == COROSYNC_PORT + link;
    }
    /* The nodes ping each other on the port below that of link 0. */
    uint16_t last = is_standard ? COROSYNC_LAST_PORT : corosync_conf_link_port(conf, 0);
    ADD(flows, FLOW_COROSYNC, "Corosync", .protocol = IPPROTO_UDP,
        .port = is_standard ? COROSYNC_PING_PORT : last - 1, .last_port = last);
    for (int link = 1; !is_standard && link < COROSYNC_LINKS; link++) {
        if (corosync_conf_interface(conf, link, &(int){ 0 })) {
            ADD(flows, FLOW_COROSYNC, "Corosync", .protocol = IPPROTO_UDP,
                .port = corosync_conf_link_port(conf, link));
        }
    }
    ADD(flows, FLOW_API, "the API", .protocol = IPPROTO_TCP, .port = API_PORT);
    ADD(flows, FLOW_STREAM, "migration", .protocol = IPPROTO_TCP, .port = STREAM_FIRST_PORT,
        .last_port = STREAM_LAST_PORT);
    ADD(flows, FLOW_API, "ping", .is_optional = true, .family = 4, .protocol = IPPROTO_ICMP,
        .icmp_type = ICMP_ECHO);
    ADD(flows, FLOW_API, "ping", .is_optional = true, .family = 6, .protocol = IPPROTO_ICMPV6,
        .icmp_type = ICMP6_ECHO_REQUEST);
}

static void
add_links(GPtrArray *flows, const CorosyncConf *conf, const char *node)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    CorosyncNode own = { 0 };

    corosync_conf_node(conf, node, &own);
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        for (guint i = 0; i < nodes->len; i++) {
            const CorosyncNode *other = &g_array_index(nodes, CorosyncNode, i);

            if (other->addr[link] == NULL) {
                continue;
            }
            g_autofree char *what = g_strdup_printf("Corosync link %d to %s", link, other->name);
            Flow *flow =
                ADD(flows, FLOW_COROSYNC, what, .is_optional = nodes->len == 1,
                    .host = other->addr[link], .node = other->id == own.id ? node : other->name,
                    .protocol = IPPROTO_UDP, .port = corosync_conf_link_port(conf, link),
                    .node_id = other->id, .link = link);
            if (own.addr[link] != NULL) {
                q_ip_parse(own.addr[link], &flow->local);
            }
        }
    }
}

/* A stream begins as a request to the API, at the other node's address in @network. */
static void
add_streams(GPtrArray *flows, const FlowSources *sources, const char *purpose, QCidr network)
{
    g_autofree char *name = g_strdup_printf("the %s network", purpose);
    bool has_unknown = false;

    for (guint i = 0; network.address.family != 0 && i < sources->nodes->len; i++) {
        const FlowNode *node = sources->nodes->pdata[i];
        g_autofree char *what = g_strdup_printf("%s to %s", name, node->name);
        bool is_first = true;

        has_unknown = has_unknown || (node->addresses == NULL && node->online);
        for (guint k = 0; node->addresses != NULL && k < node->addresses->len; k++) {
            const QIp *address = &g_array_index(node->addresses, QCidr, k).address;

            if (q_cidr_contains(&network, address)) {
                ADD(flows, FLOW_STREAM, what, .is_optional = !is_first, .host = Q_IP_TEXT(address),
                    .node = node->name, .protocol = IPPROTO_TCP, .port = API_PORT,
                    .network = network);
                is_first = false;
            }
        }
    }
    if (has_unknown) {
        ADD(flows, FLOW_STREAM, name, .protocol = IPPROTO_TCP, .port = API_PORT,
            .network = network);
        ADD(flows, FLOW_STREAM, name, .protocol = IPPROTO_TCP, .port = STREAM_FIRST_PORT,
            .last_port = STREAM_LAST_PORT, .network = network);
    }
}

static void
add_cluster(GPtrArray *flows, const FlowSources *sources, const char *node)
{
    add_node_ports(flows, sources->corosync);
    if (sources->corosync != NULL) {
        add_links(flows, sources->corosync, node);
    }
    add_streams(flows, sources, "migration", sources->migration);
    if (q_cidr_compare(&sources->migration, &sources->replication) != 0) {
        add_streams(flows, sources, "replication", sources->replication);
    }
    for (guint i = 0; i < sources->nodes->len; i++) {
        const FlowNode *other = sources->nodes->pdata[i];
        g_autofree char *what = g_strdup_printf("the API of %s", other->name);

        if (other->address != NULL) {
            ADD(flows, FLOW_API, what, .host = other->address, .node = other->name,
                .protocol = IPPROTO_TCP, .port = API_PORT);
        }
    }
}

/* ------------------------------------------------------------------ servers */

static void
add_arbiters(GPtrArray *flows, const FlowSources *sources)
{
    const CorosyncConf *conf = sources->corosync;
    const char *host = conf != NULL ? corosync_conf_get(conf, "quorum.device.net", "host") : NULL;
    const char *given = host != NULL ? corosync_conf_get(conf, "quorum.device.net", "port") : NULL;
    guint64 port = QNETD_PORT;

    if (sources->witness != NULL) {
        ADD(flows, FLOW_ARBITER, "the witness", .host = sources->witness, .protocol = IPPROTO_TCP,
            .port = sources->witness_port);
    }
    if (host != NULL
        && (given == NULL || g_ascii_string_to_unsigned(given, 10, 1, UINT16_MAX, &port, NULL))) {
        ADD(flows, FLOW_ARBITER, "the QDevice", .host = host, .protocol = IPPROTO_TCP,
            .port = (uint16_t)port);
    }
}

static void
add_storages(GPtrArray *flows, const FlowSources *sources, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(sources->storages);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *storage = storage_config_find(sources->storages, ids->pdata[i], NULL);

        /* Running VMs still use a storage that is inactive because of a faulty line. */
        if (q_section_get_bool(storage, "disable", false)
            || !storage_section_is_on(storage, node)) {
            continue;
        }
        g_autofree char *what = g_strdup_printf("storage '%s'", (const char *)ids->pdata[i]);
        g_autoptr(GArray) servers = storage_endpoints(storage, sources->ceph_conf);
        for (guint k = 0; k < servers->len; k++) {
            const StorageEndpoint *server = &g_array_index(servers, StorageEndpoint, k);

            ADD(flows, FLOW_STORAGE, what, .host = server->host, .protocol = IPPROTO_TCP,
                .port = server->port);
        }
    }
}

/* A directory storage may be on a server that storage.cfg does not name. */
static void
add_mounts(GPtrArray *flows, const char *mounts)
{
    g_autoptr(GRegex) remote = g_regex_new(" (\\S+) (\\S*),addr=([^, ]+)", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(remote, mounts, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_auto(GStrv) parts = g_match_info_fetch_all(match);
        const char *option = strstr(parts[2], ",port=");
        uint16_t port = option != NULL ? g_ascii_strtoull(option + strlen(",port="), NULL, 10) : 0;
        QNetworkFs fs = q_network_fs_of(parts[1]);
        uint16_t standard = fs == Q_NETWORK_FS_NFS ? NFS_PORT : SMB_PORT;

        if (fs == Q_NETWORK_FS_NFS || fs == Q_NETWORK_FS_SMB) {
            ADD(flows, FLOW_STORAGE, "the file server", .host = parts[3], .protocol = IPPROTO_TCP,
                .port = port != 0 ? port : standard);
        }
    }
}

static void
add_fence_devices(GPtrArray *flows, const HaFenceConfig *config, const char *node)
{
    for (guint try = 0; ha_fence_device(config, node, try) != NULL; try++) {
        g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, node, try);

        for (guint i = 0; i < outlets->len; i++) {
            const HaFenceOutlet *outlet = outlets->pdata[i];
            g_autofree char *what = g_strdup_printf("fence device '%s'", outlet->name);
            g_auto(FenceAddress) device = fence_address_of(outlet);

            if (device.host != NULL) {
                ADD(flows, FLOW_FENCE, what, .host = device.host, .protocol = device.protocol,
                    .port = device.port);
            }
        }
    }
}

/* ------------------------------------------------------------------ name servers */

static bool
is_in_hosts(const char *hosts, const char *name)
{
    g_autofree char *escaped = g_regex_escape_string(name, -1);
    g_autofree char *pattern = g_strdup_printf("^[^#\\n]*[ \\t]%s(\\s|$)", escaped);

    return hosts != NULL
           && g_regex_match_simple(pattern, hosts,
                                   G_REGEX_MULTILINE | G_REGEX_CASELESS | G_REGEX_RAW, 0);
}

/* dnsmasq forwards the requests of VMs, so its name servers count as traffic of SDN. */
static void
add_name_servers(GPtrArray *flows, const FlowSources *sources)
{
    bool for_dnsmasq = false, for_names = false;

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        for_dnsmasq = for_dnsmasq || (flow->kind == FLOW_SDN && flow->port == DNS_PORT);
        for_names = for_names || (flow_has_name(flow) && !is_in_hosts(sources->hosts, flow->host));
    }
    g_autoptr(GRegex) line = g_regex_new("^nameserver[ \\t]+([0-9A-Fa-f.:]+)(\\s|$)",
                                         G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    for (g_regex_match(line, sources->resolv_conf, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *address = g_match_info_fetch(match, 1);
        Flow flow = { for_dnsmasq ? FLOW_SDN : FLOW_NAME_SERVER, "the name server", .host = address,
                      .protocol = IPPROTO_UDP, .port = DNS_PORT };

        if ((for_dnsmasq || for_names) && !flow_has_name(&flow)) {
            flows_add(flows, &flow);
            flow.protocol = IPPROTO_TCP;
            flow.is_optional = true;
            flows_add(flows, &flow);
        }
    }
}

/* ------------------------------------------------------------------ the list */

static void
add_all(GPtrArray *flows, const GPtrArray *more)
{
    for (guint i = 0; i < more->len; i++) {
        flows_add(flows, more->pdata[i]);
    }
}

GPtrArray *
flows_required(const FlowSources *sources, const char *node)
{
    GPtrArray *flows = flows_new();
    bool is_local = strcmp(node, sources->local_node) == 0;

    add_cluster(flows, sources, node);
    add_arbiters(flows, sources);
    if (sources->storages != NULL) {
        add_storages(flows, sources, node);
    }
    if (is_local && sources->mounts != NULL) {
        add_mounts(flows, sources->mounts);
    }
    for (guint i = 0; sources->fence != NULL && i < sources->nodes->len; i++) {
        add_fence_devices(flows, sources->fence,
                          ((const FlowNode *)sources->nodes->pdata[i])->name);
    }
    if (sources->fence != NULL && sources->nodes->len == 0) {
        add_fence_devices(flows, sources->fence, node);
    }
    add_all(flows, sources->probes);
    if (sources->sdn != NULL) {
        sdn_filter_add_flows(sources->sdn, node, flows);
    }
    if (is_local) {
        add_all(flows, sources->local_flows);
    }
    if (is_local && sources->resolv_conf != NULL) {
        add_name_servers(flows, sources);
    }
    return flows;
}
