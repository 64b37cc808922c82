#pragma once
#include "cfs/client/client.h"
#include "sdn/core/plan.h"

/* This node's side of SDN, for any process that runs as root. */

/* Not below /run/quorate, which dnsmasq cannot read after it has dropped its privileges. */
#define SDN_RUN_DIR "/run/quorate-sdn"
#define SDN_PORTS_DIR SDN_RUN_DIR "/ports" /* VNET: the flags that the ports of VMs get there */

/** sdn_node_others: Returns: (transfer full): SdnHost.others */
GArray *sdn_node_others(CfsClient *cfs);

/** sdn_node_read: the kernel's state, and whether the node has what @config needs.
 *  @others: (nullable): from sdn_node_others() */
SdnHost *sdn_node_read(const SdnConfig *config, const char *node, const char *cluster,
                       const GArray *others, GError **error);

/** sdn_node_wake: asks quorate-netd to retry what has failed. Errors: it does not respond. */
bool sdn_node_wake(int timeout_ms, GError **error);

/**
 * sdn_node_check:
 *
 * Whether this node can run @pending. Changes nothing.
 *
 * Returns: (transfer full): `objections` and `known` (subject -> message; known are the faults that
 *   @running has too, or that are in the configuration), `warnings`, and `mtus` as in SdnPlan
 */
JsonObject *sdn_node_check(CfsClient *cfs, const SdnConfig *pending, const SdnConfig *running,
                           GError **error);

/** sdn_node_dry_run: Returns: (transfer full): `interfaces-diff` and `frr-diff` */
JsonObject *sdn_node_dry_run(CfsClient *cfs, SdnConfig *pending, const SdnConfig *running,
                             GError **error);

/** sdn_node_join: gives @port, which has just joined @bridge, the flags that a vnet wants for VMs.
 *  Does nothing on any other bridge. @mac: of the VM's NIC */
bool sdn_node_join(const char *bridge, const char *port, const char *mac, GError **error);
