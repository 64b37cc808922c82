#pragma once
#include "cfs/client/client.h"
#include "guest/config/cluster_shutdown.h"
#include "ops/shutdown/core/view.h"

/* Reads and commits what the nodes share about a cluster shutdown (core/state.h). */

/* A node that takes part sets this status key, to shutdown_last_off_s(). */
#define SHUTDOWN_SERVICE_KEY "cluster-shutdown-service"

enum { SHUTDOWN_TICK_MS = 250 };

typedef struct {
    CfsClient *cfs; /* (nullable) */
    ShutdownView *view;
    uint64_t version; /* of the record */
} ShutdownCluster;

ShutdownCluster *shutdown_cluster_read(void);
void shutdown_cluster_free(ShutdownCluster *cluster);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ShutdownCluster, shutdown_cluster_free)

bool shutdown_is_plain(const ShutdownCluster *cluster, const char *node);

/** shutdown_record_commit: on condition of the version read, and in one update with
 *  @ha_commands (nullable), which are lines for the CRM. */
bool shutdown_record_commit(const ShutdownCluster *cluster, const ShutdownRecord *record,
                            const char *ha_commands, GError **error);
