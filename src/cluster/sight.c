#include "cluster/sight.h"
#include <corosync/cfg.h>
#include <string.h>
#include "cluster/corosync_key.h"
#include "cluster/connect.h"
#include "cluster/heartbeat.h"
#include "cluster/knet_mtu.h"
#include "cluster/link_mode.h"
#include "cluster/maps.h"

enum {
    PORT = 5405, /* of link 0; the others follow (corosync.conf(5), mcastport) */
    KNET_HEADER_BYTES = 26,
    KNET_CIPHER_BYTES = 17,
    KNET_PADDING_BYTES = 15, /* at most, beyond the first byte */
    UNMEASURED_BYTES = 576,  /* knet starts from the smallest MTU of IPv4 */
};

typedef struct {
    cmap_handle_t map, stats;
    corosync_cfg_handle_t cfg; /* only for a node list with host names */
    bool has_cfg;
    bool failed; /* Corosync refuses requests while a new ring synchronizes */
} Reader;

static bool
has_read(Reader *reader, cs_error_t result)
{
    reader->failed = reader->failed || result == CS_ERR_TRY_AGAIN || result == CS_ERR_LIBRARY;
    return result == CS_OK;
}

/* (transfer full) (nullable). A failed cmap_get_string() can leave a freed pointer behind. */
static char *
read_string(Reader *reader, const char *key)
{
    char *text = NULL;

    return has_read(reader, cmap_get_string(reader->map, key, &text)) ? text : NULL;
}

static bool
is_member(Reader *reader, uint32_t id)
{
    g_autofree char *key = g_strdup_printf("runtime.members.%u.status", id);
    g_autofree char *status = read_string(reader, key);

    return g_strcmp0(status, "joined") == 0;
}

/* The address that knet has resolved a host name to. runtime.members.ID.ip is no substitute: it
 * keeps the old addresses after another host has taken the ID. */
static GInetAddress *
address_on(Reader *reader, uint32_t id, int link)
{
    corosync_cfg_callbacks_t none = { 0 };
    struct corosync_cfg_node_status_v1 status = { 0 };

    if (!reader->has_cfg) {
        reader->has_cfg =
            has_read(reader, CLUSTER_CONNECT(corosync_cfg_initialize(&reader->cfg, &none)));
    }
    if (!reader->has_cfg
        || !has_read(reader,
                     corosync_cfg_node_status_get(reader->cfg, id, CFG_NODE_STATUS_V1, &status))) {
        return NULL;
    }
    return g_inet_address_new_from_string(status.link_status[link].dst_ipaddr);
}

static GInetAddress *
listed_address(Reader *reader, unsigned index, int link)
{
    g_autofree char *key = g_strdup_printf("nodelist.node.%u.ring%d_addr", index, link);
    g_autofree char *text = read_string(reader, key);

    return text != NULL ? g_inet_address_new_from_string(text) : NULL;
}

static char *
listed_name(Reader *reader, unsigned index, uint32_t id)
{
    g_autofree char *key = g_strdup_printf("nodelist.node.%u.name", index);
    char *name = read_string(reader, key);

    return name != NULL ? name : g_strdup_printf("node %u", id);
}

/* What knet adds to its data MTU: a header, a signature, and a salt with a byte of padding. */
static uint32_t
overhead_bytes(Reader *reader)
{
    static const struct {
        const char *name;
        uint32_t bytes;
    } hashes[] = {
        { "md5", 16 }, { "sha1", 20 }, { "sha256", 32 }, { "sha384", 48 }, { "sha512", 64 }
    };
    g_autofree char *secauth = read_string(reader, "totem.secauth");
    g_autofree char *hash = read_string(reader, "totem.crypto_hash");
    g_autofree char *cipher = read_string(reader, "totem.crypto_cipher");
    bool by_default = g_strcmp0(secauth, "on") == 0; /* aes256 and sha256 */
    bool encrypts = cipher != NULL ? strcmp(cipher, "none") != 0 : by_default;
    uint32_t bytes = KNET_HEADER_BYTES + (encrypts ? KNET_CIPHER_BYTES : 0);

    for (size_t i = 0; i < G_N_ELEMENTS(hashes); i++) {
        if (g_strcmp0(hash == NULL && by_default ? "sha256" : hash, hashes[i].name) == 0) {
            bytes += hashes[i].bytes;
        }
    }
    return bytes;
}

static uint32_t
measured_bytes(const Sight *sight, Reader *reader, uint32_t id, int link)
{
    g_autofree char *key = g_strdup_printf("stats.knet.node%u.link%d.mtu", id, link);
    uint32_t data_bytes = 0;

    has_read(reader, cmap_get_uint32(reader->stats, key, &data_bytes));
    return data_bytes > UNMEASURED_BYTES ? data_bytes + sight->overhead_bytes : 0;
}

static void
see_peer(Sight *sight, Reader *reader, unsigned index, RingPeer seen)
{
    SightPeer peer = { .id = seen.id, .name = listed_name(reader, index, seen.id) };

    for (int link = 0; link < SIGHT_LINKS; link++) {
        if ((sight->links >> link & 1) != 0) {
            GInetAddress *address = listed_address(reader, index, link);
            peer.addresses[link] = address != NULL ? address : address_on(reader, seen.id, link);
            peer.full_bytes[link] = measured_bytes(sight, reader, seen.id, link);
        }
    }
    g_array_append_val(sight->peers, peer);
    seen.member = is_member(reader, seen.id);
    seen.heard = cluster_heartbeat_arrives(reader->stats, seen.id);
    sight->view.peers[sight->view.count++] = seen;
}

static void
see_nodes(Sight *sight, Reader *reader)
{
    for (unsigned i = 0;; i++) {
        g_autofree char *key = g_strdup_printf("nodelist.node.%u.nodeid", i);
        g_autofree char *votes_key = g_strdup_printf("nodelist.node.%u.quorum_votes", i);
        uint32_t id, votes = 1;

        if (!has_read(reader, cmap_get_uint32(reader->map, key, &id))) {
            return;
        }
        has_read(reader, cmap_get_uint32(reader->map, votes_key, &votes));
        if (id == sight->view.own) {
            sight->view.own_votes = votes;
        } else if (sight->view.count < RING_PEERS_MAX) {
            see_peer(sight, reader, i, (RingPeer){ .id = id, .votes = votes });
        }
    }
}

static uint64_t
count_token_losses(Reader *reader)
{
    static const char *const keys[] = { "stats.srp.operational_token_lost",
                                        "stats.srp.commit_token_lost",
                                        "stats.srp.recovery_token_lost",
                                        "stats.srp.consensus_timeouts" };
    uint64_t sum = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        uint64_t count = 0;

        has_read(reader, cmap_get_uint64(reader->stats, keys[i], &count));
        sum += count;
    }
    return sum;
}

static GBytes *
read_key(const char *path)
{
    g_autofree char *key = NULL;
    gsize length = 0;

    g_file_get_contents(path, &key, &length, NULL);
    return length > 0 ? g_bytes_new(key, length) : NULL;
}

/* In this order, an installation of the staged key between the reads hides neither key. */
static void
see_keys(Sight *sight)
{
    g_autoptr(GBytes) staged = read_key(COROSYNC_STAGED_KEY_FILE);

    sight->key = read_key(COROSYNC_KEY_FILE);
    sight->other_key = staged != NULL && sight->key != NULL && !g_bytes_equal(staged, sight->key)
                           ? g_steal_pointer(&staged)
                           : read_key(COROSYNC_PREVIOUS_KEY_FILE);
}

static void
see_settings(Sight *sight, Reader *reader)
{
    see_keys(sight);
    has_read(reader, link_mode_read(reader->map, &sight->uses_all_links));
    sight->overhead_bytes = overhead_bytes(reader);
    sight->heartbeat_bytes = sight->overhead_bytes + KNET_PADDING_BYTES; /* it has no data */
    cmap_get_uint32(reader->map, "runtime.votequorum.this_node_id", &sight->view.own);
    cmap_get_uint32(reader->map, "runtime.config.totem.token", &sight->view.token_ms);
    for (int link = 0; link < SIGHT_LINKS; link++) {
        g_autofree char *key = g_strdup_printf("totem.interface.%d.mcastport", link);
        g_autofree char *listed = g_strdup_printf("nodelist.node.0.ring%d_addr", link);
        uint16_t port = 0;

        if (has_read(reader, cmap_get(reader->map, listed, NULL, NULL, NULL))) {
            sight->links |= 1U << link;
        }
        has_read(reader, cmap_get_uint16(reader->map, key, &port));
        sight->ports[link] = port != 0 ? port : (uint16_t)(PORT + link);
    }
}

static void
peer_clear(gpointer data)
{
    g_free(((SightPeer *)data)->name);
    for (int link = 0; link < SIGHT_LINKS; link++) {
        g_clear_object(&((SightPeer *)data)->addresses[link]);
    }
}

Sight *
sight_take(uint32_t limit_bytes)
{
    Sight *sight = g_new0(Sight, 1);
    g_autoptr(ClusterMaps) maps = cluster_maps_acquire();

    sight->peers = g_array_new(FALSE, FALSE, sizeof(SightPeer));
    g_array_set_clear_func(sight->peers, peer_clear);
    if (maps != NULL) {
        Reader reader = { .map = maps->config, .stats = maps->stats };

        has_read(&reader, knet_mtu_limit(reader.map, limit_bytes));
        see_settings(sight, &reader);
        see_nodes(sight, &reader);
        sight->token_losses = count_token_losses(&reader);
        sight->is_complete = sight->view.own != 0 && !reader.failed;
        if (reader.has_cfg) {
            corosync_cfg_finalize(reader.cfg);
        }
    }
    return sight;
}

void
sight_free(Sight *sight)
{
    if (sight != NULL) {
        g_array_unref(sight->peers);
        g_clear_pointer(&sight->key, g_bytes_unref);
        g_clear_pointer(&sight->other_key, g_bytes_unref);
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
