#pragma once
#include "firewall/daemon/kernel.h"

/* What the firewall needs of the host beside its tables. */
typedef struct FwHost FwHost;

FwHost *fw_host_new(void);
void fw_host_free(FwHost *host);

/** fw_host_isolate_bridges: if br_netfilter is loaded, keeps it to the bridges that ask for it.
 *  Otherwise the frames of a NIC would be tracked on each bridge that they cross. */
bool fw_host_isolate_bridges(GError **error);

/** fw_host_prepare: loads br_netfilter. Errors: the kernel cannot filter bridged packets */
bool fw_host_prepare(GError **error);

/** fw_host_tune: sets the limits of conntrack, which must be loaded. A failure is logged once. */
void fw_host_tune(FwHost *host, const FwSettings *settings);

/** fw_host_missing_helpers: Returns: (transfer full): those of @settings that the kernel lacks */
char **fw_host_missing_helpers(FwHost *host, const FwSettings *settings);

/** fw_host_save: stores the host's part of @ruleset for the next boot, if it has changed. */
void fw_host_save(FwHost *host, const FwRuleset *ruleset, const FwNftOptions *options);

/** fw_host_load_saved: loads what was stored, if anything, and accepts the cluster traffic of the
 *  nodes in the local corosync.conf, which may be newer. */
bool fw_host_load_saved(FwKernel *kernel, GError **error);
