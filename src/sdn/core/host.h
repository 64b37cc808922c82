#pragma once
#include "base/ip.h"

/* A node's network devices and routes as values: what its kernel has, or what a plan wants. */

#define SDN_ALIAS "quorate-sdn" /* marks the devices that we own */

enum { SDN_NAME_SIZE = 16, SDN_MAIN_TABLE = 254 };

typedef enum {
    SDN_LINK_OTHER,
    SDN_LINK_BRIDGE,
    SDN_LINK_VETH,
    SDN_LINK_VLAN,
    SDN_LINK_VXLAN,
    SDN_LINK_VRF,
} SdnLinkKind;
const char *sdn_link_kind_name(SdnLinkKind kind); /* the kernel's: "vxlan" */

typedef struct {
    QCidr cidr;
    bool ours; /* addresses that an administrator adds to our devices are left alone */
} SdnLinkAddress;

typedef struct {
    uint16_t first, last;
} SdnVlans;

/* Of a bridge's port. All false is the kernel's default. */
typedef struct {
    bool isolated, no_learning, neigh_suppress;
} SdnPortFlags;

typedef struct {
    char name[SDN_NAME_SIZE];
    SdnLinkKind kind;

    /* The kernel cannot change these. */
    char parent[SDN_NAME_SIZE]; /* the lower device of a VLAN, the peer of a veth */
    uint32_t id;                /* VLAN, VNI, or routing table of a VRF */
    bool is_8021ad;             /* of a VLAN, or of a bridge's filter */
    uint16_t udp_port;
    QIp local;
    bool learning; /* of a VXLAN device */

    char master[SDN_NAME_SIZE];
    int mtu;
    uint8_t mac[6];
    bool up, vlan_filtering;
    bool ipv6;          /* is enabled */
    bool checks_source; /* rp_filter: a device without an address then accepts no IPv4 */
    bool accepts_ra;
    bool accepts_arp, accepts_na; /* it learns neighbours from replies that it did not request */
    SdnPortFlags port;
    GArray *addresses; /* SdnLinkAddress */
    GArray *flood;     /* QIp: where a VXLAN device sends broadcasts */

    /* Only of the kernel's state. */
    bool ours;
    bool unmarked;    /* it is ours, but its creation was interrupted before it got the alias */
    bool has_ipv6;    /* false: the kernel has no IPv6 for it, so nothing can be set */
    GArray *vlans;    /* SdnVlans: as a port, or a bridge's own */
    int untagged;     /* the VLAN that it sends untagged, or 0 */
    GPtrArray *ports; /* SdnLink, borrowed */

    /* Only of a plan. */
    const char *owner; /* the subject that fails with it */
    bool shared;       /* NICs with a VLAN tag use and create it too */
    bool is_vnet;
    SdnPortFlags guests; /* of a vnet: for the ports of VMs */
} SdnLink;

SdnLink *sdn_link_new(const char *name, SdnLinkKind kind);
void sdn_link_free(SdnLink *link);
bool sdn_link_is_guest_port(const SdnLink *link);
bool sdn_link_has_vlans(const SdnLink *link, SdnVlans vlans);

typedef struct {
    QCidr destination;
    uint32_t table, metric;
    char device[SDN_NAME_SIZE]; /* "": unreachable */
    QIp source;                 /* family 0: none */
    bool ours;
    const char *owner; /* of a plan */
} SdnRoute;

/* An address of another node of the cluster. */
typedef struct {
    char node[64];
    QIp address;
} SdnNodeAddress;

typedef struct {
    char *node, *cluster;
    GArray *others;   /* SdnNodeAddress, as far as they are known */
    GPtrArray *links; /* SdnLink */
    GHashTable *by_name;
    GArray *routes; /* SdnRoute: the main table's, and ours */

    unsigned lacks; /* bits of the SdnLinkKinds that the kernel cannot create */
    bool lacks_ipv6, lacks_dnsmasq;
    char *frr_obstacle; /* (nullable): why we cannot use FRR */
} SdnHost;

SdnHost *sdn_host_new(const char *node, const char *cluster);
void sdn_host_free(SdnHost *host);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SdnHost, sdn_host_free)

SdnLink *sdn_host_add(SdnHost *host, const char *name, SdnLinkKind kind); /* (transfer none) */
void sdn_host_finish(SdnHost *host); /* fills `ports`, after all links have their `master` */
SdnLink *sdn_host_link(const SdnHost *host, const char *name); /* or NULL */

/** sdn_host_link_with: (nullable): the device, not one of ours, that has @address */
const SdnLink *sdn_host_link_with(const SdnHost *host, const QIp *address);

/** sdn_host_other_node: (nullable): the name of the other node that has @address */
const char *sdn_host_other_node(const SdnHost *host, const QIp *address);

/** sdn_host_route_to: (nullable): the best route of the main table over a device that is not ours
 */
const SdnRoute *sdn_host_route_to(const SdnHost *host, const QIp *address);

/** sdn_host_source: the address from which the node sends to @address; family 0: no route */
QIp sdn_host_source(const SdnHost *host, const QIp *address);
