#include <string.h>
#include "sim/cfs/load.h"

/* Changes of the configuration while everything else goes on (S4). */

char *
sim_corosync_conf(uint32_t n_nodes, const uint32_t *votes, SimMask without)
{
    GString *text =
        g_string_new("totem {\n  version: 2\n  cluster_name: sim\n  config_version: 1\n}\n"
                     "quorum {\n  provider: corosync_votequorum\n}\nnodelist {\n");

    for (uint32_t n = 1; n <= n_nodes; n++) {
        if (without & 1u << (n - 1)) {
            continue;
        }
        g_string_append_printf(text,
                               "  node {\n    name: node%u\n    nodeid: %u\n    quorum_votes: %u\n"
                               "    ring0_addr: 10.0.0.%u\n  }\n",
                               n, n, votes[n - 1], n);
    }
    g_string_append(text, "}\n");
    return g_string_free(text, FALSE);
}

void
sim_load_weight(SimWorld *world, uint32_t node, uint32_t votes)
{
    world->votes[node] = votes;
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        SimNode *writer = &world->nodes[(node + n) % world->n_nodes];
        if (!sim_serves(writer) || replica_quorum(writer->replica).state != QUORUM_YES) {
            continue;
        }
        g_autofree char *text = sim_corosync_conf(world->n_nodes, world->votes, 0);
        g_autoptr(GBytes) bytes = g_bytes_new(text, strlen(text));
        Update *update = update_new();
        update_write(update, "corosync.conf", bytes);
        sim_request(writer, 0, update);
        return;
    }
}
