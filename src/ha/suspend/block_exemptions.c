#include "ha/suspend/block_exemptions.h"
#include <gio/gio.h>
#include <netinet/in.h>
#include "cluster/corosync_conf.h"
#include "ha/core/fencing/fence_address.h"
#include "witness/client.h"
#include "witness/port.h"

enum {
    DNS_PORT = 53,
    BGP_PORT = 179,
    API_PORT = 8006,
    PORTS_MAX = 256, /* bounds the size of the filter */
};

/* Portmapper, SMB, NFS, iSCSI, Ceph's monitors and OSDs, NVMe/TCP, NBD. */
static bool
is_storage_port(uint16_t port)
{
    return port == 111 || port == 139 || port == 445 || port == 2049 || port == 3260 || port == 3300
           || port == 6789 || (port >= 6800 && port <= 7568) || port == 4420 || port == 10809;
}

static void
add_port(GArray *ports, BlockPort port)
{
    for (guint i = 0; i < ports->len; i++) {
        const BlockPort *known = &g_array_index(ports, BlockPort, i);

        if (known->protocol == port.protocol && known->port == port.port
            && known->is_source == port.is_source) {
            return;
        }
    }
    if (ports->len < PORTS_MAX) {
        g_array_append_val(ports, port);
    }
}

static void
add_resolver(GArray *ports, const char *host)
{
    if (host != NULL && !g_hostname_is_ip_address(host)) {
        add_port(ports, (BlockPort){ IPPROTO_UDP, DNS_PORT, false });
    }
}

/* No VM's write may pass, whatever the configuration says. */
static void
add_server(GArray *ports, const char *host, uint8_t protocol, uint16_t port)
{
    if (host != NULL && !is_storage_port(port)) {
        add_port(ports, (BlockPort){ protocol, port, false });
        add_resolver(ports, host);
    }
}

static void
add_corosync(GArray *ports, const CorosyncConf *conf, const GArray *nodes)
{
    /* The nodes ping each other on the port below that of link 0. */
    add_port(ports, (BlockPort){ IPPROTO_UDP, corosync_conf_link_port(conf, 0) - 1, false });
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        add_port(ports, (BlockPort){ IPPROTO_UDP, corosync_conf_link_port(conf, link), false });
        for (guint i = 0; i < nodes->len; i++) {
            add_resolver(ports, g_array_index(nodes, CorosyncNode, i).addr[link]);
        }
    }
}

/* Corosync passes no message until its QDevice has voted or timed out. */
static void
add_qdevice(GArray *ports, const CorosyncConf *conf)
{
    enum { QNETD_PORT = 5403 };
    const char *text = corosync_conf_get(conf, "quorum.device.net", "port");
    guint64 port = QNETD_PORT;

    if (text == NULL || g_ascii_string_to_unsigned(text, 10, 1, UINT16_MAX, &port, NULL)) {
        add_server(ports, corosync_conf_get(conf, "quorum.device.net", "host"), IPPROTO_TCP,
                   (uint16_t)port);
    }
}

static void
add_witness(GArray *ports, const char *text)
{
    g_auto(WitnessConf) conf = { 0 };
    g_autoptr(GSocketConnectable) witness =
        witness_conf_parse(text, &conf) ? g_network_address_parse(conf.address, WITNESS_PORT, NULL)
                                        : NULL;

    if (witness != NULL) {
        add_server(ports, g_network_address_get_hostname(G_NETWORK_ADDRESS(witness)), IPPROTO_TCP,
                   g_network_address_get_port(G_NETWORK_ADDRESS(witness)));
    }
}

static void
add_fence_devices(GArray *ports, const char *text, const GArray *nodes)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text != NULL ? text : "");

    for (guint i = 0; i < nodes->len; i++) {
        const char *node = g_array_index(nodes, CorosyncNode, i).name;

        for (guint try = 0; ha_fence_device(config, node, try) != NULL; try++) {
            g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, node, try);

            for (guint k = 0; k < outlets->len; k++) {
                g_auto(FenceAddress) device = fence_address_of(outlets->pdata[k]);

                add_server(ports, device.host, device.protocol, device.port);
            }
        }
    }
}

static char **
own_links(const CorosyncConf *conf, const char *node)
{
    g_autoptr(GStrvBuilder) links = g_strv_builder_new();
    CorosyncNode own = { 0 };

    if (node != NULL) {
        corosync_conf_node(conf, node, &own);
    }
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        if (own.addr[link] != NULL) {
            g_strv_builder_add(links, own.addr[link]);
        }
    }
    return g_strv_builder_end(links);
}

BlockExemptions *
block_exemptions_new(const BlockSources *sources)
{
    /* BGP carries no write, and may provide the routes of Corosync's links. */
    static const BlockPort fixed[] = {
        { IPPROTO_TCP, API_PORT, false },
        { IPPROTO_TCP, API_PORT, true },
        { IPPROTO_TCP, BGP_PORT, false },
        { IPPROTO_TCP, BGP_PORT, true },
    };
    BlockExemptions *exemptions = g_new0(BlockExemptions, 1);
    g_autoptr(CorosyncConf) conf =
        sources->corosync_conf != NULL ? corosync_conf_parse(sources->corosync_conf, NULL) : NULL;

    if (conf == NULL) {
        conf = corosync_conf_parse("", NULL);
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    exemptions->ports = g_array_new(FALSE, FALSE, sizeof(BlockPort));
    exemptions->links = own_links(conf, sources->node);
    g_array_append_vals(exemptions->ports, fixed, G_N_ELEMENTS(fixed));
    add_corosync(exemptions->ports, conf, nodes);
    add_qdevice(exemptions->ports, conf);
    add_witness(exemptions->ports, sources->witness_cfg);
    add_fence_devices(exemptions->ports, sources->fence_cfg, nodes);
    return exemptions;
}

void
block_exemptions_free(BlockExemptions *exemptions)
{
    if (exemptions != NULL) {
        g_array_unref(exemptions->ports);
        g_strfreev(exemptions->links);
        g_free(exemptions);
    }
}
