#pragma once
#include "sdn/core/ipam.h"

/* What the firewall needs to know about the running configuration. */

/** sdn_filter_sets: Returns: (transfer full): lower-case name -> GPtrArray of texts, each an
 *  address, a network or a range "A-B" */
GHashTable *sdn_filter_sets(const SdnConfig *running, const SdnIpam *ipam);

/** sdn_filter_set_names: (transfer full): the names of the sets of @vnet */
char **sdn_filter_set_names(const char *vnet);

/* Packets that the host must accept. Zeroed members match all. */
typedef struct {
    bool outgoing;
    uint8_t family, protocol;
    uint16_t port; /* of the destination */
    uint8_t icmp_type;
    const char *interface; /* (nullable); borrowed from the configuration */
    QIp peer;
} SdnAccept;

/** sdn_filter_accepts: Returns: (transfer full) (element-type SdnAccept) */
GArray *sdn_filter_accepts(const SdnConfig *running, const char *node);
