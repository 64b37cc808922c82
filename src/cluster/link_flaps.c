#include "cluster/link_flaps.h"
#include <corosync/cmap.h>
#include "cluster/link_mode.h"
#include "cluster/maps.h"

enum { FLAPS = 3, WINDOW_MS = 10 * 60 * 1000 };

typedef struct {
    int64_t lost_ms[FLAPS]; /* the newest last; 0: never */
    bool flaps;
} Link;

struct LinkFlaps {
    GArray *peers; /* of the last look */
    Link links[COROSYNC_LINKS];
};

/* ------------------------------------------------------------------ reading */

static LinkPeer
read_peer(cmap_handle_t stats, uint32_t id)
{
    LinkPeer peer = { .id = id };

    for (int link = 0; link < COROSYNC_LINKS; link++) {
        g_autofree char *state = g_strdup_printf("stats.knet.node%u.link%d.connected", id, link);
        g_autofree char *losses = g_strdup_printf("stats.knet.node%u.link%d.down_count", id, link);
        uint8_t connected;
        if (cmap_get_uint8(stats, state, &connected) == CS_OK
            && cmap_get_uint32(stats, losses, &peer.losses[link]) == CS_OK) {
            peer.connected[link] = connected;
            peer.links |= 1u << link;
        }
    }
    return peer;
}

static void
read_peers(cmap_handle_t map, cmap_handle_t stats, GArray *peers)
{
    uint32_t own = 0, id;
    bool is_active = false;
    bool is_passive = link_mode_read(map, &is_active) == CS_OK && !is_active;

    cmap_get_uint32(map, "runtime.votequorum.this_node_id", &own);
    for (unsigned i = 0;; i++) {
        g_autofree char *key = g_strdup_printf("nodelist.node.%u.nodeid", i);
        if (cmap_get_uint32(map, key, &id) != CS_OK) {
            return;
        }
        if (id != own) {
            LinkPeer peer = read_peer(stats, id);
            peer.is_passive = is_passive;
            g_array_append_val(peers, peer);
        }
    }
}

GArray *
link_peers_read(void)
{
    GArray *peers = g_array_new(FALSE, FALSE, sizeof(LinkPeer));
    g_autoptr(ClusterMaps) maps = cluster_maps_acquire();

    if (maps != NULL) {
        read_peers(maps->config, maps->stats, peers);
    }
    return peers;
}

/* ------------------------------------------------------------------ judging */

static const LinkPeer *
find_peer(const GArray *peers, uint32_t id)
{
    for (guint i = 0; i < peers->len; i++) {
        if (g_array_index(peers, LinkPeer, i).id == id) {
            return &g_array_index(peers, LinkPeer, i);
        }
    }
    return NULL;
}

/* How often @link alone was lost between two looks; -1: this peer says nothing about it. */
static int64_t
losses_to(const LinkPeer *before, const LinkPeer *now, int link)
{
    int64_t own = (int64_t)now->losses[link] - before->losses[link];
    int64_t of_all = own; /* then a node was lost, which the manager counts by itself */

    if (!(before->links & now->links & 1u << link) || own < 0
        || (own == 0 && !now->connected[link])) {
        return -1;
    }
    for (int other = 0; other < COROSYNC_LINKS; other++) {
        if (now->links & 1u << other) {
            of_all = CLAMP((int64_t)now->losses[other] - before->losses[other], 0, of_all);
        }
    }
    return own - of_all;
}

static int64_t
losses_to_all(const GArray *before, const GArray *now, int link)
{
    int64_t fewest = -1;

    for (guint i = 0; i < now->len; i++) {
        const LinkPeer *peer = &g_array_index(now, LinkPeer, i);
        const LinkPeer *earlier = find_peer(before, peer->id);
        int64_t losses = earlier != NULL ? losses_to(earlier, peer, link) : -1;
        if (losses >= 0 && (fewest < 0 || losses < fewest)) {
            fewest = losses;
        }
    }
    return MAX(fewest, 0);
}

static void
note_losses(Link *link, int64_t losses, int64_t now_ms)
{
    link->flaps = link->flaps && now_ms - link->lost_ms[FLAPS - 1] < WINDOW_MS;
    for (int64_t n = 0; n < MIN(losses, FLAPS); n++) {
        for (int i = 0; i + 1 < FLAPS; i++) {
            link->lost_ms[i] = link->lost_ms[i + 1];
        }
        link->lost_ms[FLAPS - 1] = MAX(now_ms, 1);
        link->flaps |= link->lost_ms[0] != 0 && now_ms - link->lost_ms[0] <= WINDOW_MS;
    }
}

uint32_t
link_peer_connected(const LinkPeer *peer)
{
    uint32_t bits = 0;

    for (int link = 0; link < COROSYNC_LINKS; link++) {
        bits |= (uint32_t)peer->connected[link] << link;
    }
    return bits;
}

int
link_flaps_note(LinkFlaps *flaps, GArray *peers, int64_t now_ms)
{
    int lowest = -1;

    for (guint i = 0; i < peers->len; i++) {
        LinkPeer *peer = &g_array_index(peers, LinkPeer, i);
        const LinkPeer *earlier = find_peer(flaps->peers, peer->id);
        uint32_t connected = link_peer_connected(peer);

        peer->is_connecting = connected != 0 && connected != peer->links
                              && (earlier == NULL || link_peer_connected(earlier) == 0);
    }
    for (int link = COROSYNC_LINKS - 1; link >= 0; link--) {
        note_losses(&flaps->links[link], losses_to_all(flaps->peers, peers, link), now_ms);
        lowest = flaps->links[link].flaps ? link : lowest;
    }
    g_array_unref(flaps->peers);
    flaps->peers = peers;
    return lowest;
}

LinkFlaps *
link_flaps_new(void)
{
    LinkFlaps *flaps = g_new0(LinkFlaps, 1);

    flaps->peers = g_array_new(FALSE, FALSE, sizeof(LinkPeer));
    return flaps;
}

void
link_flaps_free(LinkFlaps *flaps)
{
    if (flaps != NULL) {
        g_array_unref(flaps->peers);
        g_free(flaps);
    }
}
