#include "cluster/maps.h"
#include <poll.h>
#include <unistd.h>
#include "cluster/connect.h"

static ClusterMaps *unused; /* atomic */

static void
maps_close(ClusterMaps *maps)
{
    if (maps->owner == getpid()) {
        cmap_finalize(maps->stats);
        cmap_finalize(maps->config);
    }
    g_free(maps);
}

/* No key is tracked, so the only event is the end of the connection. */
static bool
is_connected(cmap_handle_t map)
{
    struct pollfd event = { .events = POLLIN };

    return cmap_fd_get(map, &event.fd) == CS_OK && poll(&event, 1, 0) == 0;
}

ClusterMaps *
cluster_maps_acquire(void)
{
    ClusterMaps *maps = g_atomic_pointer_exchange(&unused, NULL);
    ClusterMaps opened = { .owner = getpid() };

    if (maps != NULL) {
        if (maps->owner == opened.owner && is_connected(maps->config)
            && is_connected(maps->stats)) {
            return maps;
        }
        maps_close(maps);
    }
    if (CLUSTER_CONNECT(cmap_initialize(&opened.config)) != CS_OK) {
        return NULL;
    }
    if (CLUSTER_CONNECT(cmap_initialize_map(&opened.stats, CMAP_MAP_STATS)) != CS_OK) {
        cmap_finalize(opened.config);
        return NULL;
    }
    return g_memdup2(&opened, sizeof opened);
}

void
cluster_maps_release(ClusterMaps *maps)
{
    if (!g_atomic_pointer_compare_and_exchange(&unused, NULL, maps)) {
        maps_close(maps);
    }
}

int64_t
cluster_maps_member_version(const ClusterMaps *maps, uint32_t id)
{
    g_autofree char *key = g_strdup_printf("runtime.members.%u.config_version", id);
    uint64_t version = 0;

    if (maps != NULL) {
        cmap_get_uint64(maps->config, key, &version);
    }
    return (int64_t)version;
}

bool
cluster_maps_is_joined(const ClusterMaps *maps, uint32_t id)
{
    g_autofree char *key = g_strdup_printf("runtime.members.%u.status", id);
    g_autofree char *status = NULL;

    return maps != NULL && cmap_get_string(maps->config, key, &status) == CS_OK
           && g_str_equal(status, "joined");
}
