#include "http/rejoin.h"
#include <string.h>
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/host_address.h"
#include "cluster/link_flaps.h"
#include "http/forward.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/service.h"

enum {
    EXITED_PAUSE_MS = 3000,
    RUNNING_PAUSE_MS = 30000, /* most often a partition; or the old file has no link that works */
    CONF_MAX_BYTES = 1024 * 1024,
};

/* Returns: (transfer full): the committed corosync.conf of @peer; NULL if it does not respond */
static char *
request_conf(const char *node, const CorosyncNode *peer)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/corosync-conf", peer->name);

    for (int link = 0; link < COROSYNC_LINKS; link++) {
        g_autofree char *address =
            peer->addr[link] != NULL ? host_address_of(peer->addr[link], NULL) : NULL;
        g_autoptr(JsonNode) text =
            address != NULL ? http_forward_get_at(node, peer->name, address, path, NULL) : NULL;

        if (text != NULL && json_node_get_value_type(text) == G_TYPE_STRING) {
            return json_node_dup_string(text);
        }
    }
    return NULL;
}

static bool
install(CfsClient *cfs, const char *node, const char *peer, const char *text, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, 0, NULL);
    g_autofree char *present =
        lock != NULL ? q_file_read(COROSYNC_CONF_FILE, CONF_MAX_BYTES, NULL, NULL) : NULL;

    /* A join or leave is under way, or cfsd has the file by now. */
    if (present == NULL || strcmp(present, text) == 0 || cfs_quorate(cfs, NULL)) {
        return true;
    }
    if (!corosync_conf_check_change(present, text, node, NULL, error)
        || !q_file_write_atomic(COROSYNC_CONF_FILE, text, strlen(text), 0644, error)) {
        return false;
    }
    q_notice("corosync.conf changed while this node was offline: restarting Corosync with the file "
             "of node '%s'",
             peer);
    return q_service_restart(COROSYNC_SERVICE, error);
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
        g_autofree char *text = strcmp(peer->name, node) != 0 ? request_conf(node, peer) : NULL;
        g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
        g_autoptr(GError) error = NULL;

        if (conf == NULL || corosync_conf_version(conf) <= corosync_conf_version(own)) {
            continue;
        }
        if (install(cfs, node, peer->name, text, &error)) {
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
