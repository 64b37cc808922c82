#pragma once
#include "sdn/core/plan.h"

typedef struct {
    const SdnConfig *config;
    const SdnHost *host;
    SdnPlan *plan;
    GPtrArray *foreign; /* SdnLink: the host's devices with addresses or IDs that are not ours */
    GHashTable *locals; /* evpn zone -> its tunnel address (QIp) */
} Planner;

/* The zone that is being planned. */
typedef struct {
    const SdnItem *item;
    int mtu;
    const SdnLink *bridge; /* vlan, qinq */
    QIp local;             /* vxlan, evpn */
    GArray *remotes;       /* QIp: the peers without this node */
    const SdnLink *vrf;    /* evpn (nullable) */
} Zone;

enum { DEFAULT_MTU = 1500 };

/* Each of these returns false or NULL after sdn_plan_fail(). */

SdnLink *plan_add_link(Planner *planner, const SdnItem *owner, SdnLinkKind kind, int mtu,
                       const char *format, ...) G_GNUC_PRINTF(5, 6);
bool plan_zone(Planner *planner, Zone *zone);
bool plan_vnet(Planner *planner, const Zone *zone, const SdnItem *vnet);

/* The same MAC address for the same arguments. @node: "" for one that all nodes share */
void plan_derive_mac(const Planner *planner, const char *node, const char *name, uint8_t mac[6]);

bool plan_is_invalid(const Planner *planner, const SdnItem *item);
bool plan_zone_has_gateway(const SdnItem *zone, int family); /* family 0: any */
bool plan_zone_is_routed(const SdnItem *zone);               /* an evpn zone with a VRF */
QIp plan_tunnel_address(const Planner *planner, const SdnItem *with_peers);

void plan_nat(Planner *planner);
void plan_dhcp(Planner *planner);
void plan_frr(Planner *planner);
