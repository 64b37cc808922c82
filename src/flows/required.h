#pragma once
#include "base/flow.h"
#include "cluster/corosync_conf.h"
#include "ha/core/fencing/fence.h"
#include "sdn/core/config.h"
#include "storage/core/storage_cfg.h"

/* The list of a node's required flows and devices, and the facts that it follows from. */

typedef struct {
    char *name;
    char *address; /* (nullable): of its API */
    /* (nullable) QCidr: all addresses that it has published, with the lengths of their networks */
    GArray *addresses;
    bool online;
} FlowNode;

/* A member that is NULL or empty contributes no flow. The struct owns its members. */
typedef struct {
    GPtrArray *nodes; /* FlowNode */
    CorosyncConf *corosync;
    QCidr migration, replication; /* the networks of datacenter.cfg */
    char *witness;                /* its host */
    uint16_t witness_port;
    StorageConfig *storages;
    char *ceph_conf;
    HaFenceConfig *fence;
    GPtrArray *probes; /* Flow: see flow_sources_set_resources() */
    SdnConfig *sdn;    /* the running configuration */

    /* These are known only for the node `local_node`. */
    char *local_node;
    char *mounts;              /* the text of /proc/self/mounts */
    GPtrArray *local_flows;    /* Flow: its iSCSI sessions and default gateways */
    char *resolv_conf, *hosts; /* the texts of these files in /etc */
} FlowSources;

FlowSources *flow_sources_new(const char *local_node);
void flow_sources_free(FlowSources *sources);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FlowSources, flow_sources_free)

/** flow_sources_add_node: @address: (nullable). Returns: (transfer none) */
FlowNode *flow_sources_add_node(FlowSources *sources, const char *name, const char *address);

/** flow_sources_set_resources: takes the network probes from the text (nullable) of
 *  ha/resources.cfg */
void flow_sources_set_resources(FlowSources *sources, const char *text);

/**
 * flows_required:
 *
 * Every node needs all fence devices and all probes, because any node can fence another or take
 * over a VM. Host names are not resolved.
 *
 * Returns: (transfer full) (element-type Flow): what @node must be able to reach
 */
GPtrArray *flows_required(const FlowSources *sources, const char *node);
