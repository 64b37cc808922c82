#include "cluster/sight.h"
#include <string.h>
#include "cluster/cluster_paths.h"
#include "cluster/heartbeat.h"

enum { PORT = 5405 }; /* of link 0; the others follow (corosync.conf(5), mcastport) */

static bool
is_member(cmap_handle_t map, uint32_t id)
{
    g_autofree char *key = g_strdup_printf("runtime.members.%u.status", id);
    char *status = NULL;
    bool joined = cmap_get_string(map, key, &status) == CS_OK && strcmp(status, "joined") == 0;

    free(status);
    return joined;
}

/* The node list may have names; here they are resolved: "r(0) ip(10.0.0.1) r(1) ip(10.0.1.1) ". */
static GInetAddress *
address_on(cmap_handle_t map, uint32_t id, int link)
{
    g_autofree char *key = g_strdup_printf("runtime.members.%u.ip", id);
    g_autofree char *before = g_strdup_printf("r(%d) ip(", link);
    GInetAddress *address = NULL;
    char *all = NULL;

    if (cmap_get_string(map, key, &all) == CS_OK && strstr(all, before) != NULL) {
        char *text = strstr(all, before) + strlen(before);
        text[strcspn(text, ")")] = '\0';
        address = g_inet_address_new_from_string(text);
    }
    free(all);
    return address;
}

/* For a node that has not been a member since Corosync started. */
static GInetAddress *
listed_address(cmap_handle_t map, unsigned index, int link)
{
    g_autofree char *key = g_strdup_printf("nodelist.node.%u.ring%d_addr", index, link);
    char *text = NULL;
    GInetAddress *address =
        cmap_get_string(map, key, &text) == CS_OK ? g_inet_address_new_from_string(text) : NULL;

    free(text);
    return address;
}

static void
see_peer(Sight *sight, cmap_handle_t map, cmap_handle_t stats, unsigned index, RingPeer seen)
{
    SightPeer peer = { .id = seen.id, .link = cluster_heartbeat_link(stats, seen.id) };

    for (int link = 0; link < SIGHT_LINKS; link++) {
        if (peer.link < 0 || peer.link == link) {
            GInetAddress *address = address_on(map, seen.id, link);
            peer.addresses[link] = address != NULL ? address : listed_address(map, index, link);
        }
    }
    g_array_append_val(sight->peers, peer);
    seen.member = is_member(map, seen.id);
    seen.heard = peer.link >= 0;
    sight->view.peers[sight->view.count++] = seen;
}

static void
see_nodes(Sight *sight, cmap_handle_t map, cmap_handle_t stats)
{
    for (unsigned i = 0;; i++) {
        g_autofree char *key = g_strdup_printf("nodelist.node.%u.nodeid", i);
        g_autofree char *votes_key = g_strdup_printf("nodelist.node.%u.quorum_votes", i);
        uint32_t id, votes = 1;

        if (cmap_get_uint32(map, key, &id) != CS_OK) {
            return;
        }
        cmap_get_uint32(map, votes_key, &votes);
        if (id == sight->view.own) {
            sight->view.own_votes = votes;
        } else if (sight->view.count < RING_PEERS_MAX) {
            see_peer(sight, map, stats, i, (RingPeer){ .id = id, .votes = votes });
        }
    }
}

static GBytes *
read_key(void)
{
    g_autofree char *key = NULL;
    gsize length = 0;

    g_file_get_contents(COROSYNC_KEY_FILE, &key, &length, NULL);
    return length > 0 ? g_bytes_new(key, length) : NULL;
}

static void
see_settings(Sight *sight, cmap_handle_t map)
{
    sight->key = read_key();
    cmap_get_uint32(map, "runtime.votequorum.this_node_id", &sight->view.own);
    cmap_get_uint32(map, "runtime.config.totem.token", &sight->view.token_ms);
    for (int link = 0; link < SIGHT_LINKS; link++) {
        g_autofree char *key = g_strdup_printf("totem.interface.%d.mcastport", link);
        uint16_t port = 0;

        cmap_get_uint16(map, key, &port);
        sight->ports[link] = port != 0 ? port : (uint16_t)(PORT + link);
    }
}

static void
peer_clear(gpointer data)
{
    for (int link = 0; link < SIGHT_LINKS; link++) {
        g_clear_object(&((SightPeer *)data)->addresses[link]);
    }
}

Sight *
sight_take(void)
{
    Sight *sight = g_new0(Sight, 1);
    cmap_handle_t map, stats;

    sight->peers = g_array_new(FALSE, FALSE, sizeof(SightPeer));
    g_array_set_clear_func(sight->peers, peer_clear);
    if (cmap_initialize(&map) == CS_OK) {
        if (cmap_initialize_map(&stats, CMAP_MAP_STATS) == CS_OK) {
            see_settings(sight, map);
            see_nodes(sight, map, stats);
            cmap_finalize(stats);
        }
        cmap_finalize(map);
    }
    return sight;
}

void
sight_free(Sight *sight)
{
    if (sight != NULL) {
        g_array_unref(sight->peers);
        g_clear_pointer(&sight->key, g_bytes_unref);
        g_free(sight);
    }
}

const SightPeer *
sight_peer(const Sight *sight, uint32_t id)
{
    for (guint i = 0; i < sight->peers->len; i++) {
        const SightPeer *peer = &g_array_index(sight->peers, SightPeer, i);
        if (peer->id == id) {
            return peer;
        }
    }
    return NULL;
}
