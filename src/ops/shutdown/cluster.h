#pragma once
#include "cfs/client.h"
#include "guest/cluster_shutdown.h"
#include "ops/shutdown/core/order.h"

/*
 * What the nodes share about a cluster shutdown. No node leads it: docs/internals/shutdown.md.
 *
 *   request  {id, user, starttime, timeout, deadline, wait}; the deadline is in cluster time
 *   record   committed: {request, state, nodes: {NAME: {boot, plain}}, vms, ha}. The state is
 *            stopping, starting or done. A plain node takes no part, and gets an ordinary shutdown.
 *            "ha" is present if the shutdown has disarmed HA: "armed", or the mode to restore.
 *            "waited" is present once the wait for missing nodes has ended.
 *   report   a status key of each node, which needs no quorum: {request, boot, phase, vms, log}.
 *            The phase is preparing, stopping, replicating, ready or off; then starting or done.
 */
#define SHUTDOWN_RECORD_PATH "priv/cluster-shutdown.json"
#define SHUTDOWN_SERVICE_KEY "cluster-shutdown-service"

enum { SHUTDOWN_TICK_US = 250 * 1000 };

/* The cluster at one moment. Without quorate-cfsd it is empty. */
typedef struct {
    CfsClient *cfs; /* (nullable) */
    const char *node;
    bool quorate;
    GPtrArray *online;   /* names, sorted, with this node */
    JsonObject *boots;   /* by node */
    JsonObject *reports; /* by online node, of its present boot */
    JsonObject *record;  /* empty: none */
    uint64_t version;    /* of the record */
} ShutdownCluster;

ShutdownCluster *shutdown_cluster_read(void);
void shutdown_cluster_free(ShutdownCluster *cluster);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ShutdownCluster, shutdown_cluster_free)

bool shutdown_is_online(const ShutdownCluster *cluster, const char *node);
bool shutdown_is_plain(const ShutdownCluster *cluster, const char *node);
bool shutdown_record_is(const ShutdownCluster *cluster, const char *state);
bool shutdown_record_is_open(const ShutdownCluster *cluster); /* stopping or starting */

/** shutdown_record_node: (nullable): the record's entry of @node */
JsonObject *shutdown_record_node(const ShutdownCluster *cluster, const char *node);
bool shutdown_has_rebooted(const ShutdownCluster *cluster, const char *node); /* since the record */

/** shutdown_record_vms: (transfer full): the VMs that ran on @node according to the record */
GPtrArray *shutdown_record_vms(const ShutdownCluster *cluster, const char *node);

/** shutdown_record_commit: on condition of the version read, and in one update with
 *  @ha_commands (nullable), which are lines for the CRM. */
bool shutdown_record_commit(const ShutdownCluster *cluster, JsonObject *record,
                            const char *ha_commands, GError **error);

/* These accept NULL. */
const char *shutdown_id(JsonObject *holder); /* of its "request"; "": none */
bool shutdown_phase_is(JsonObject *report, const char *phase);
bool shutdown_goes_down(JsonObject *report);

/** shutdown_in_progress: (nullable): the request with the earliest deadline among those that the
 *  online nodes are carrying out; borrowed */
JsonObject *shutdown_in_progress(const ShutdownCluster *cluster);
