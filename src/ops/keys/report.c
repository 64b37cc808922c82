#include "ops/keys/report.h"
#include "cfs/client/queries.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/tree.h"

static void
report_certificate(Ops *ops, const char *node)
{
    g_autofree char *custom = g_strdup_printf("nodes/%s/pveproxy-ssl.pem", node);
    g_autofree char *fingerprint = cluster_certs_fingerprint(ops->cfs, node, NULL);
    bool is_custom = false;

    if (cluster_tree_has(ops->cfs, custom, &is_custom, NULL) && is_custom) {
        ops_log(ops, "node '%s' keeps its custom certificate; its key is NOT replaced", node);
    } else if (fingerprint != NULL) {
        ops_log(ops, "new fingerprint of node '%s': %s", node, fingerprint);
    }
}

static void
report_missed(Ops *ops, const CorosyncConf *conf, const char *node)
{
    g_autofree char *fingerprint = cluster_certs_fingerprint(ops->cfs, ops->node, NULL);
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    const char *address = NULL;
    CorosyncNode self;

    if (g_hash_table_contains(online, node) || !corosync_conf_node(conf, ops->node, &self)) {
        return;
    }
    for (int link = 0; address == NULL && link < COROSYNC_LINKS; link++) {
        address = self.addr[link];
    }
    ops_warn(ops,
             "node '%s' is offline and has not received Corosync's new key. When it is back, run "
             "there: pvecm fetch-keys %s%s%s",
             node, address, fingerprint != NULL ? " --fingerprint " : "",
             fingerprint != NULL ? fingerprint : "");
}

void
rotation_report(Ops *ops, const CorosyncConf *conf, const RotationState *state, bool was_continued)
{
    g_autoptr(GArray) nodes = conf != NULL ? corosync_conf_nodes(conf) : NULL;

    if (was_continued) {
        ops_warn(ops, "this has only completed the interrupted rotation, whose keys are older than "
                      "this command; run it again if a disk, backup or node was lost since then");
    }
    ops_log(ops, "replaced: %sthe CA, the nodes' certificates and the ticket key",
            conf != NULL ? "Corosync's key, " : "");
    if (conf == NULL) {
        report_certificate(ops, ops->node);
    }
    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        report_certificate(ops, g_array_index(nodes, CorosyncNode, i).name);
    }
    ops_log(ops, "All users must log in again, and join tokens are void. Update clients that pin "
                 "a fingerprint or the CA.");
    ops_log(ops, "NOT replaced: passwords and keys of storages, fence devices, realms and "
                 "notification targets; users' passwords and second factors; API tokens; "
                 "cloud-init passwords; SSH keys. A host that has left knows them or their "
                 "hashes: change them yourself.");
    if (conf != NULL && !corosync_conf_encrypted(conf)) {
        ops_warn(ops, "Corosync does not encrypt its traffic, so a host on the cluster network "
                      "could read the new keys; set 'secauth: on' in corosync.conf, and repeat "
                      "the command");
    }
    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const char *node = g_array_index(nodes, CorosyncNode, i).name;

        if (rotation_has_missed(state, node)) {
            report_missed(ops, conf, node);
        }
    }
}
