#pragma once
#include "firewall/core/inputs.h"

/* Notices when /etc/resolv.conf changes, because built-in rules accept dnsmasq's name servers. */
typedef struct FwResolverWatch FwResolverWatch;

FwResolverWatch *fw_resolver_watch_new(void (*changed)(gpointer data), gpointer data);
void fw_resolver_watch_free(FwResolverWatch *watch);

/** fw_resolver_watch_update: polls only while the flows of @inputs include dnsmasq.
 *  @inputs: NULL while the firewall is off */
void fw_resolver_watch_update(FwResolverWatch *watch, const FwInputs *inputs);
