#include "ops/conversion/corosync.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "cluster/host_id.h"
#include "ops/cluster/tree.h"
#include "ops/keys/node.h"

#define REMOVED_NODES_DIR "priv/removed-nodes" /* its entries are named NODE-TIME */
#define CA_KEY_PATH "priv/pve-root-ca.key"

/* ------------------------------------------------------------------ the link mode */

static bool
is_convertible(const CorosyncConf *conf)
{
    return g_str_equal(corosync_conf_link_mode(conf), "passive")
           && !corosync_conf_has_priorities(conf);
}

static bool
activate_links(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    if (!is_convertible(conf)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "corosync.conf has changed meanwhile");
    }
    corosync_conf_set(conf, "totem", "link_mode", "active");
    return true;
}

/* A running Corosync keeps its mode at a reload. The mode only decides over which links a node
 * sends, so nodes with different modes work together until each has restarted. */
bool
conversion_link_mode(const Conversion *conversion, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(conversion->cfs, CLUSTER_CONF_PATH, nullptr, error);

    if (text == nullptr || *text == '\0') {
        return text != nullptr;
    }
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, error);
    if (conf == nullptr || !is_convertible(conf)) {
        return conf != nullptr;
    }
    if (!cluster_tree_change(conversion->cfs, activate_links, nullptr, nullptr, error)) {
        return false;
    }
    conversion_note(conversion, "corosync.conf: link_mode is now 'active', which each node uses "
                                "from the next start of its Corosync");
    return true;
}

/* ------------------------------------------------------------------ former hosts */

/* Returns: 0 if there is no such file */
static int64_t
modified_s(CfsClient *cfs, const char *path)
{
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *name = g_path_get_basename(path);
    g_autoptr(GPtrArray) entries = cfs_list(cfs, directory, nullptr);

    for (guint i = 0; entries != nullptr && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (g_str_equal(entry->name, name)) {
            return entry->mtime_s;
        }
    }
    return 0;
}

static void
add_removed(CfsClient *cfs, int64_t keys_s, RotationState *state)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, REMOVED_NODES_DIR, nullptr);

    for (guint i = 0; entries != nullptr && i < entries->len; i++) {
        const char *name = ((const CfsEntry *)entries->pdata[i])->name;
        const char *dash = strrchr(name, '-');

        if (dash != nullptr && g_ascii_strtoll(dash + 1, nullptr, 10) > keys_s) {
            g_autofree char *node = g_strndup(name, dash - name);

            rotation_add_departed(state, node);
        }
    }
}

/* A node that is removed with its VMs keeps its directory, from which a rotation deletes the key.
 */
static bool
has_former_host(CfsClient *cfs, const CorosyncConf *conf, const char *node, int64_t keys_s)
{
    g_autofree char *hosts_path = g_strdup_printf(HOSTS_PATH, node);
    g_autofree char *key_path = g_strdup_printf("nodes/%s/pve-ssl.key", node);
    g_autofree char *hosts = cfs_read_or_empty(cfs, hosts_path, nullptr, nullptr);

    if (hosts == nullptr || *hosts == '\0') {
        return false;
    }
    if (!corosync_conf_node(conf, node, nullptr)) {
        return modified_s(cfs, key_path) > 0;
    }
    return strchr(g_strchomp(hosts), '\n') != nullptr && modified_s(cfs, hosts_path) > keys_s;
}

bool
conversion_former_hosts(const Conversion *conversion, GError **error)
{
    CfsClient *cfs = conversion->cfs;
    uint64_t version = CFS_ABSENT;
    g_autoptr(RotationState) state = rotation_state_read(cfs, &version, error);
    g_autoptr(GPtrArray) nodes = state != nullptr ? cfs_list(cfs, "nodes", error) : nullptr;
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, nullptr, nullptr);

    if (nodes == nullptr || conf == nullptr || rotation_is_due(state)) {
        return nodes != nullptr;
    }
    int64_t keys_s = modified_s(cfs, CA_KEY_PATH);
    add_removed(cfs, keys_s, state);
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = ((const CfsEntry *)nodes->pdata[i])->name;

        if (has_former_host(cfs, conf, node, keys_s)) {
            rotation_add_departed(state, node);
        }
    }
    if (!rotation_is_due(state)) {
        return true;
    }
    g_autofree char *text = rotation_state_format(state);
    if (!cfs_write(cfs, ROTATION_STATE_PATH, text, version, error)) {
        return false;
    }
    conversion_note(conversion, "a key rotation follows, because a former host has valid keys: %s",
                    state->departed);
    return true;
}
