#pragma once
#include "sdn/core/plan.h"

/* One dnsmasq for each zone with DHCP, as children of the calling process. */
typedef struct SdnDnsmasq SdnDnsmasq;

char *sdn_dnsmasq_program(void); /* (transfer full) (nullable): its path, if it is installed */

/** sdn_dnsmasq_new: stops those that an earlier daemon has left behind */
SdnDnsmasq *sdn_dnsmasq_new(void);
void sdn_dnsmasq_free(SdnDnsmasq *servers); /* stops them */

/** sdn_dnsmasq_fd: becomes readable when one of them exits */
int sdn_dnsmasq_fd(const SdnDnsmasq *servers);

/** sdn_dnsmasq_update: starts, restarts, reloads and stops them as @plan and @ipam require.
 *  @faults: gets the subject of each zone whose dnsmasq does not run, with a message */
void sdn_dnsmasq_update(SdnDnsmasq *servers, const SdnPlan *plan, const SdnIpam *ipam,
                        GHashTable *faults);
