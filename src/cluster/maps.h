#pragma once
#include <corosync/cmap.h>
#include <glib.h>
#include <sys/types.h>

/*
 * Connections to Corosync's configuration and statistics, for callers that poll them. Corosync's
 * main thread allocates and clears megabytes of shared memory for each new connection, and passes
 * no token meanwhile. A process therefore keeps one pair open.
 */
typedef struct {
    cmap_handle_t config, stats;
    pid_t owner;
} ClusterMaps;

/** cluster_maps_acquire: blocks. Each caller gets connections of its own until it releases them.
 *  Returns: (nullable): NULL if Corosync does not run */
ClusterMaps *cluster_maps_acquire(void);

void cluster_maps_release(ClusterMaps *maps);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ClusterMaps, cluster_maps_release)

/** cluster_maps_member_version: the config_version with which node @id was last in this node's
 *  ring; 0 if it never was. @maps: (nullable) */
int64_t cluster_maps_member_version(const ClusterMaps *maps, uint32_t id);

/** cluster_maps_is_joined: whether node @id is in this node's ring. @maps: (nullable) */
bool cluster_maps_is_joined(const ClusterMaps *maps, uint32_t id);
