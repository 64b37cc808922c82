#pragma once
#include "cfs/client/client.h"
#include "flows/required.h"

/* Reads the sources of the list of required flows from /etc/pve and from this host. */

#define FW_RESOURCES_PATH "ha/resources.cfg"

/** fw_flow_sources_read_cluster: adds the nodes, Corosync, the stream networks and the witness */
bool fw_flow_sources_read_cluster(FlowSources *sources, CfsClient *cfs, GError **error);

/** fw_flow_sources_read_probes: adds HA's probes */
bool fw_flow_sources_read_probes(FlowSources *sources, CfsClient *cfs, GError **error);

/** fw_host_corosync_conf: Returns: (transfer full) (nullable): the file that Corosync reads on this
 * host */
CorosyncConf *fw_host_corosync_conf(void);

/** fw_flow_sources_read_resolver: adds this host's name servers and hosts file */
void fw_flow_sources_read_resolver(FlowSources *sources);

/** fw_flow_sources_read: all sources but the default gateways. Without @cfs (nullable), only what
 *  this host knows by itself, which includes its corosync.conf. Returns: (transfer full) */
FlowSources *fw_flow_sources_read(CfsClient *cfs, const char *node, GError **error);

/**
 * fw_flows_resolve:
 * @flows: (element-type Flow)
 *
 * Fills in the addresses of host names. It looks up all names at once, and leaves those without a
 * response after @timeout_ms unresolved.
 */
void fw_flows_resolve(const GPtrArray *flows, int timeout_ms);
