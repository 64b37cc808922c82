#pragma once
#include "base/ip.h"

/* One entry of the list of what a node must be able to reach. flows/required.h makes the list. */

/* The packet mark (SO_MARK) by which the firewall recognizes HA's health probes. */
#define FLOW_PROBE_MARK 0x08000000U

typedef enum {
    FLOW_CLIENT, /* the administrator's own connection; only the lock-out check adds it */
    FLOW_COROSYNC,
    FLOW_API,
    FLOW_STREAM,  /* migration and replication */
    FLOW_ARBITER, /* the witness or a QDevice */
    FLOW_STORAGE,
    FLOW_FENCE,
    FLOW_PROBE,
    FLOW_SDN,
    FLOW_ZONE, /* not traffic: the devices that an SDN zone in use is built on */
    FLOW_NAME_SERVER,
    FLOW_GATEWAY, /* has no protocol */
} FlowKind;

#define FLOW_KIND(kind) (1U << (kind)) /* in a set of kinds */
#define FLOW_BETWEEN_NODES (FLOW_KIND(FLOW_COROSYNC) | FLOW_KIND(FLOW_API) | FLOW_KIND(FLOW_STREAM))

/* Zeroed members match all. */
typedef struct {
    FlowKind kind;
    const char *what; /* for messages: "storage 'nas'" */
    bool is_optional; /* the built-in rules accept it, but the node works without it */

    /* The other end. A flow between nodes also exists for the node itself, whose address must stay.
     * Without `host`, such a flow applies to all nodes, or to all of `network`. */
    const char *host;  /* a name or an address */
    GArray *addresses; /* QCidr: those of `host`; empty while a name is not resolved */
    const char *node;  /* the node that `host` belongs to */
    bool incoming;     /* the other end sends the first packet */

    uint8_t family, protocol;
    uint16_t port, last_port; /* of the destination; last_port 0: only `port` */
    uint16_t source_port;
    uint8_t icmp_type;

    QIp local;          /* the node's own address, if the flow is bound to one */
    QCidr network;      /* of a stream, or the subnet that dnsmasq serves */
    const char *device; /* the vnet that dnsmasq serves, or the bridge below a zone */
    const char *zone;
    uint32_t vmid;    /* of a probe */
    uint32_t node_id; /* with `link`: as in Corosync */
    int link;
} Flow;

/** flows_new: Returns: (transfer full) (element-type Flow): an empty list */
GPtrArray *flows_new(void);

/** flows_add: appends a copy of @flow, whose `addresses` are ignored. A `host` that is an address
 *  needs no resolving. Returns: (transfer none): the copy */
Flow *flows_add(GPtrArray *flows, const Flow *flow);

/** flows_replace: replaces the flows of @kinds (FLOW_KIND() bits) in @flows by copies of those in
 *  @from. Returns: whether that has changed any host, address, port or VM */
bool flows_replace(GPtrArray *flows, unsigned kinds, const GPtrArray *from);

/** flow_is_of: @kinds: FLOW_KIND() bits */
bool flow_is_of(const Flow *flow, unsigned kinds);

/** flow_has_name: whether `host` is a name rather than an address */
bool flow_has_name(const Flow *flow);
