#include "http/rejoin.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/host_address.h"
#include "cluster/link_flaps.h"
#include "cluster/seal.h"
#include "http/forward.h"
#include "ops/cluster/member_secret.h"
#include "ops/cluster/missed_conf.h"
#include "ops/cluster/tree.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

#define SEALED_CONF_PATH "/cluster/config/sealed-conf"

enum {
    EXITED_PAUSE_MS = 3000,
    RUNNING_PAUSE_MS = 30000, /* most often a partition; or the old file has no link that works */
    CONF_MAX_BYTES = 1024 * 1024,
};

static const char *
text_of(JsonNode *response)
{
    return response != NULL && json_node_get_value_type(response) == G_TYPE_STRING
               ? json_node_get_string(response)
               : NULL;
}

/* The ticket key changes daily and when a node leaves, and the peer may have a new certificate. */
static char *
request_sealed(CfsClient *cfs, const char *node, const char *peer, const char *address,
               GError **error)
{
    g_autofree char *secret = member_secret_read(cfs, node, NULL);

    if (secret == NULL) {
        return NULL;
    }
    g_autofree char *proof = seal_proof(secret);
    g_autoptr(JsonObject) parameters = q_json_with_string("node", node);

    json_object_set_string_member(parameters, "proof", proof);
    g_autoptr(JsonNode) response =
        http_forward_unverified(node, peer, address, API_GET, SEALED_CONF_PATH, parameters, error);
    const char *sealed = text_of(response);

    return sealed != NULL ? seal_open(secret, sealed) : NULL;
}

/* For a cluster with nodes of an earlier release. */
static char *
request_with_ticket(const char *node, const char *peer, const char *address)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/corosync-conf", peer);
    g_autoptr(JsonNode) response = http_forward_get_at(node, peer, address, path, NULL);

    return g_strdup(text_of(response));
}

/* Returns: (transfer full): the committed corosync.conf of @peer; NULL if it does not respond */
static char *
request_conf(CfsClient *cfs, const char *node, const CorosyncNode *peer)
{
    char *text = NULL;

    for (int link = 0; link < COROSYNC_LINKS && text == NULL; link++) {
        g_autofree char *address =
            peer->addr[link] != NULL ? host_address_of(peer->addr[link], NULL) : NULL;
        g_autoptr(GError) why = NULL;

        if (address == NULL) {
            continue;
        }
        text = request_sealed(cfs, node, peer->name, address, &why);
        if (text == NULL && !g_error_matches(why, Q_ERROR, Q_ERROR_UNREACHABLE)) {
            text = request_with_ticket(node, peer->name, address);
        }
    }
    return text;
}

static void
check_peers(HttpRejoin *rejoin, CfsClient *cfs, const char *node)
{
    g_autofree char *own_text = q_file_read(COROSYNC_CONF_FILE, CONF_MAX_BYTES, NULL, NULL);
    g_autoptr(CorosyncConf) own = own_text != NULL ? corosync_conf_parse(own_text, NULL) : NULL;

    if (own == NULL || !corosync_conf_node(own, node, NULL)) {
        return;
    }
    g_autoptr(GArray) peers = corosync_conf_nodes(own);
    for (guint i = 0; i < peers->len && !cfs_quorate(cfs, NULL); i++) {
        const CorosyncNode *peer = &g_array_index(peers, CorosyncNode, i);
        g_autofree char *text =
            strcmp(peer->name, node) != 0 ? request_conf(cfs, node, peer) : NULL;
        g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
        g_autoptr(GError) error = NULL;

        if (conf == NULL || corosync_conf_version(conf) <= corosync_conf_version(own)) {
            continue;
        }
        if (cluster_install_missed_conf(cfs, node, text, &error)) {
            return;
        }
        if (rejoin->refused != corosync_conf_version(conf)) {
            rejoin->refused = corosync_conf_version(conf);
            q_warn("cannot rejoin with the newer corosync.conf of node '%s': %s", peer->name,
                   error->message);
        }
    }
}

static bool
corosync_runs(void)
{
    g_autoptr(GArray) peers = link_peers_read();

    return peers->len > 0;
}

void
http_rejoin_step(HttpRejoin *rejoin, CfsClient *cfs, const char *node)
{
    int64_t now_ms = q_clock_mono_ms();

    if (rejoin->checked_ms == 0) {
        rejoin->checked_ms = now_ms;
    }
    int64_t pause_ms = now_ms - rejoin->checked_ms;
    if (pause_ms >= RUNNING_PAUSE_MS || (pause_ms >= EXITED_PAUSE_MS && !corosync_runs())) {
        check_peers(rejoin, cfs, node);
        rejoin->checked_ms = q_clock_mono_ms();
    }
}

static void
offer_conf(CfsClient *cfs, const char *node, const CorosyncNode *peer, const char *text)
{
    g_autofree char *secret = member_secret_read(cfs, peer->name, NULL);
    g_autofree char *sealed = secret != NULL ? seal_text(secret, text, NULL) : NULL;

    for (int link = 0; sealed != NULL && link < COROSYNC_LINKS; link++) {
        if (peer->addr[link] == NULL) {
            continue;
        }
        g_autoptr(JsonObject) parameters = q_json_with_string("sealed", sealed);
        g_autoptr(GError) why = NULL;
        g_autoptr(JsonNode) response = http_forward_unverified(
            node, peer->name, peer->addr[link], API_PUT, SEALED_CONF_PATH, parameters, &why);

        if (!g_error_matches(why, Q_ERROR, Q_ERROR_UNREACHABLE)) {
            return;
        }
    }
}

void
http_rejoin_offer(CfsClient *cfs, const char *node)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, NULL);

    if (conf == NULL) {
        return;
    }
    g_autoptr(GArray) peers = corosync_conf_nodes(conf);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    const char *sender = NULL;

    for (guint i = 0; i < peers->len && sender == NULL; i++) {
        const char *name = g_array_index(peers, CorosyncNode, i).name;
        sender = g_hash_table_contains(online, name) ? name : NULL;
    }
    for (guint i = 0; g_strcmp0(sender, node) == 0 && i < peers->len; i++) {
        const CorosyncNode *peer = &g_array_index(peers, CorosyncNode, i);
        g_autofree char *text = g_hash_table_contains(online, peer->name)
                                    ? NULL
                                    : cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, NULL);

        if (text != NULL) {
            offer_conf(cfs, node, peer, text);
        }
    }
}
