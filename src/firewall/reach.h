#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/*
 * Finds the required flows of all nodes that the firewall blocks. It runs on one node and asks no
 * other, so it takes the others to have this node's networks and interface names.
 */
typedef struct FwReach FwReach;

typedef struct {
    FlowKind kind;
    char *what;       /* of the flow */
    char *node;       /* whose firewall blocks it */
    uint32_t vmid;    /* of a probe */
    char *connection; /* "from node 'node1' to TCP port 2049 of 192.0.2.9" */
    char *decision;   /* "dropped by policy:policy_out" */
    char *origin;
    char *remedy;
    bool is_guess; /* a rule for an interface of another node may accept it */
} FwBlockedFlow;

/** fw_reach_new: @inputs: from fw_load_base(), with cluster.fw; borrowed, as is @cfs.
 *  @only_node: (nullable): only the firewall of this node is judged. Loads the nodes' host.fw,
 *  except that of @only_node. */
FwReach *fw_reach_new(FwInputs *inputs, CfsClient *cfs, const char *only_node, GError **error);
void fw_reach_free(FwReach *reach);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwReach, fw_reach_free)

/** fw_reach_add: makes @flow required on every node */
void fw_reach_add(FwReach *reach, const Flow *flow);

/** fw_reach_include_vms: each probe is judged only on the node of its VM, and also by that VM's
 *  firewall. Otherwise it is judged by the firewall of every host. This replaces the inputs' NICs.
 */
void fw_reach_include_vms(FwReach *reach);

/** fw_reach_blocked: with the files that the inputs have now.
 *  Returns: (transfer full) (element-type FwBlockedFlow): sorted by kind */
GPtrArray *fw_reach_blocked(FwReach *reach);

/** fw_reach_obstacle: for a @flow that the configuration does not require yet.
 *  Returns: (transfer full) (nullable): what in this node's firewall blocks it, and the remedy */
char *fw_reach_obstacle(CfsClient *cfs, const Flow *flow);

/** fw_reach_probe_obstacle: Returns: (transfer full) (nullable): why @ruleset, of this node, keeps
 *  the probe of VM @vmid from @address and @port */
char *fw_reach_probe_obstacle(const FwInputs *inputs, const FwRuleset *ruleset, uint32_t vmid,
                              const QIp *address, uint16_t port);
