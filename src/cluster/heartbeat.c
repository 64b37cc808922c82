#include "cluster/heartbeat.h"
#include <glib.h>

enum { LINKS = 8 };

bool
cluster_heartbeat_arrives(cmap_handle_t stats, uint32_t node_id)
{
    for (int link = 0; link < LINKS; link++) {
        g_autofree char *key = g_strdup_printf("stats.knet.node%u.link%d.connected", node_id, link);
        uint8_t connected = 0;

        if (cmap_get_uint8(stats, key, &connected) == CS_OK && connected) {
            return true;
        }
    }
    return false;
}
