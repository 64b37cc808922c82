#pragma once
#include "firewall/core/inputs.h"
#include "firewall/core/nft.h"
#include "netdev/mark_filter.h"

/* This node's bridges and taps, followed by rtnetlink, and the conntrack zones of those bridges
 * that are filtered: the firewall bridges of NICs, and the vnets that have rules. */
typedef struct FwLinks FwLinks;

/** fw_links_new: @changed is called when a device that matters has changed or (@addresses) an IP
 *  address or an interface's names have; from the main loop or from fw_links_catch_up() */
FwLinks *fw_links_new(void (*changed)(bool addresses, gpointer data), gpointer data,
                      GError **error);
void fw_links_free(FwLinks *links); /* the zones are kept for the next one */

void fw_links_catch_up(FwLinks *links); /* with all changes of devices so far */

/** fw_links_add_nics: makes each NIC that has a firewall bridge a filtered NIC of @inputs, whatever
 *  the configurations say, and sets `running`. Returns: whether that changed the NICs */
bool fw_links_add_nics(const FwLinks *links, FwInputs *inputs);

/** fw_links_take_departed: Returns: (transfer full) (element-type uint32_t): the VMs that have lost
 *  a firewall bridge since the last call */
GArray *fw_links_take_departed(FwLinks *links);

void fw_links_set_vnets(FwLinks *links, const FwRuleset *ruleset);

/** fw_links_vnet_macs: Returns: (transfer full): FwNftOptions.vnet_macs */
GHashTable *fw_links_vnet_macs(const FwLinks *links);

/** fw_links_assign_zones: gives each filtered bridge an empty zone unless it has one, and brings
 *  the zones of @nft up to date. @commands: (nullable): as in fw_nft_set_zone() */
void fw_links_assign_zones(FwLinks *links, FwNft *nft, GString *commands);

uint16_t fw_links_zone(const FwLinks *links, const char *bridge); /* 0: none */

/** fw_links_resume_zones: after a time without rules, lets the connections that were open before it
 *  continue, in all zones and in the host's. Their sequence numbers have advanced unseen. */
void fw_links_resume_zones(const FwLinks *links);

typedef enum {
    /* Before a transaction. A NIC's packets are dropped unless they pass the inet hooks, while a
     * vnet's must not pass them before it has rules. */
    FW_LINKS_BEFORE,
    FW_LINKS_AFTER,
    FW_LINKS_OFF,
} FwLinksPhase;

/** fw_links_call_netfilter: sets nf_call_iptables and nf_call_ip6tables of the bridges. */
bool fw_links_call_netfilter(FwLinks *links, FwLinksPhase phase, GError **error);

/** fw_links_guard: attaches @guard to both ports of each firewall bridge, so that they pass nothing
 *  while the tables are missing. @guard: %NULL detaches it from all. */
bool fw_links_guard(FwLinks *links, const NetdevMarkFilter *guard, GError **error);

/** fw_links_unfiltered: Returns: (transfer full) (element-type FwNicConfig): the filtered NICs of
 *  @inputs whose tap is not on a firewall bridge */
GArray *fw_links_unfiltered(const FwLinks *links, const FwInputs *inputs);
