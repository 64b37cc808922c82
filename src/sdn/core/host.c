#include "sdn/core/host.h"
#include <string.h>

const char *
sdn_link_kind_name(SdnLinkKind kind)
{
    static const char *const names[] = {
        [SDN_LINK_OTHER] = "device", [SDN_LINK_BRIDGE] = "bridge", [SDN_LINK_VETH] = "veth",
        [SDN_LINK_VLAN] = "vlan",    [SDN_LINK_VXLAN] = "vxlan",   [SDN_LINK_VRF] = "vrf",
    };

    return names[kind];
}

SdnLink *
sdn_link_new(const char *name, SdnLinkKind kind)
{
    SdnLink *link = g_new0(SdnLink, 1);

    g_strlcpy(link->name, name, sizeof link->name);
    link->kind = kind;
    link->addresses = g_array_new(FALSE, FALSE, sizeof(SdnLinkAddress));
    link->flood = g_array_new(FALSE, FALSE, sizeof(QIp));
    link->vlans = g_array_new(FALSE, FALSE, sizeof(SdnVlans));
    link->ports = g_ptr_array_new();
    return link;
}

void
sdn_link_free(SdnLink *link)
{
    if (link != NULL) {
        g_array_unref(link->addresses);
        g_array_unref(link->flood);
        g_array_unref(link->vlans);
        g_ptr_array_unref(link->ports);
        g_free(link);
    }
}

/* "tap100i0", or the firewall's "fwpr100p0", whose prefix is shorter for a long VMID. */
bool
sdn_link_is_guest_port(const SdnLink *link)
{
    return (g_str_has_prefix(link->name, "tap") && g_ascii_isdigit(link->name[3]))
           || (link->kind == SDN_LINK_VETH && g_str_has_prefix(link->name, "fw"));
}

bool
sdn_link_has_vlans(const SdnLink *link, SdnVlans vlans)
{
    int next = vlans.first;

    for (guint i = 0; i < link->vlans->len; i++) { /* the kernel lists them in order */
        const SdnVlans *have = &g_array_index(link->vlans, SdnVlans, i);

        if (have->first <= next && have->last >= next) {
            next = have->last + 1;
        }
    }
    return next > vlans.last;
}

SdnHost *
sdn_host_new(const char *node, const char *cluster)
{
    SdnHost *host = g_new0(SdnHost, 1);

    host->node = g_strdup(node);
    host->cluster = g_strdup(cluster);
    host->links = g_ptr_array_new_with_free_func((GDestroyNotify)sdn_link_free);
    host->by_name = g_hash_table_new(g_str_hash, g_str_equal);
    host->others = g_array_new(FALSE, FALSE, sizeof(SdnNodeAddress));
    host->routes = g_array_new(FALSE, FALSE, sizeof(SdnRoute));
    return host;
}

void
sdn_host_free(SdnHost *host)
{
    if (host != NULL) {
        g_free(host->node);
        g_free(host->cluster);
        g_hash_table_unref(host->by_name);
        g_ptr_array_unref(host->links);
        g_array_unref(host->others);
        g_array_unref(host->routes);
        g_free(host->frr_obstacle);
        g_free(host);
    }
}

SdnLink *
sdn_host_add(SdnHost *host, const char *name, SdnLinkKind kind)
{
    SdnLink *link = sdn_link_new(name, kind);

    g_ptr_array_add(host->links, link);
    g_hash_table_replace(host->by_name, link->name, link);
    return link;
}

SdnLink *
sdn_host_link(const SdnHost *host, const char *name)
{
    return g_hash_table_lookup(host->by_name, name);
}

void
sdn_host_finish(SdnHost *host)
{
    for (guint i = 0; i < host->links->len; i++) {
        SdnLink *link = host->links->pdata[i], *master = sdn_host_link(host, link->master);

        if (master != NULL) {
            g_ptr_array_add(master->ports, link);
        }
    }
}

const SdnLink *
sdn_host_link_with(const SdnHost *host, const QIp *address)
{
    for (guint i = 0; i < host->links->len; i++) {
        const SdnLink *link = host->links->pdata[i];

        for (guint k = 0; !link->ours && k < link->addresses->len; k++) {
            if (q_ip_compare(&g_array_index(link->addresses, SdnLinkAddress, k).cidr.address,
                             address)
                == 0) {
                return link;
            }
        }
    }
    return NULL;
}

const char *
sdn_host_other_node(const SdnHost *host, const QIp *address)
{
    for (guint i = 0; i < host->others->len; i++) {
        const SdnNodeAddress *other = &g_array_index(host->others, SdnNodeAddress, i);

        if (q_ip_compare(&other->address, address) == 0) {
            return other->node;
        }
    }
    return NULL;
}

const SdnRoute *
sdn_host_route_to(const SdnHost *host, const QIp *address)
{
    const SdnRoute *best = NULL;

    for (guint i = 0; i < host->routes->len; i++) {
        const SdnRoute *route = &g_array_index(host->routes, SdnRoute, i);

        if (route->table != SDN_MAIN_TABLE || !q_cidr_contains(&route->destination, address)) {
            continue;
        }
        const SdnLink *link = sdn_host_link(host, route->device);
        if (link != NULL && !link->ours
            && (best == NULL || route->destination.length > best->destination.length
                || (route->destination.length == best->destination.length
                    && route->metric < best->metric))) {
            best = route;
        }
    }
    return best;
}

QIp
sdn_host_source(const SdnHost *host, const QIp *address)
{
    const SdnRoute *route = sdn_host_route_to(host, address);
    QIp source = { 0 };

    if (route == NULL || route->source.family != 0) {
        return route != NULL ? route->source : source;
    }
    const GArray *addresses = sdn_host_link(host, route->device)->addresses;
    for (guint i = 0; i < addresses->len; i++) {
        const QCidr *own = &g_array_index(addresses, SdnLinkAddress, i).cidr;

        if (q_cidr_contains(own, address)) {
            return own->address;
        }
        if (source.family == 0 && own->address.family == address->family) {
            source = own->address;
        }
    }
    return source;
}
