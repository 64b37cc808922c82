#include "ops/cluster/member_secret.h"
#include "access/core/ticket.h"
#include "cfs/client/queries.h"
#include "cluster/join_token.h"
#include "cluster/seal.h"
#include "ops/cluster/tree.h"

/* Absent for a node that created the cluster, or joined with an earlier release. */
#define JOIN_ID_FILE "nodes/%s/priv/join-id"

char *
member_secret_read(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *key_path = g_strdup_printf("nodes/%s/pve-ssl.key", node);
    g_autofree char *id_path = g_strdup_printf(JOIN_ID_FILE, node);
    g_autofree char *key = cfs_read(cfs, key_path, NULL, NULL, error);
    g_autofree char *id = key != NULL ? cfs_read_or_empty(cfs, id_path, NULL, error) : NULL;

    if (id != NULL && *key == '\0') {
        q_set_error(error, Q_ERROR_INVALID, "the key of node '%s' is empty", node);
        return NULL;
    }
    return id != NULL ? g_strconcat(key, id, NULL) : NULL;
}

bool
member_secret_renew(CfsClient *cfs, CfsTxn *txn, const char *node, GError **error)
{
    g_autofree char *path = g_strdup_printf(JOIN_ID_FILE, node);
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *id = join_secret_new();

    if (!cluster_tree_make_dirs(cfs, txn, directory, error)) {
        return false;
    }
    cfs_txn_write(txn, path, id);
    return true;
}

char *
member_secret_seal_conf(CfsClient *cfs, const char *node, const char *proof, GError **error)
{
    g_autofree char *text = cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    bool is_member = conf != NULL && corosync_conf_node(conf, node, NULL);
    g_autofree char *secret = is_member ? member_secret_read(cfs, node, NULL) : NULL;
    g_autofree char *expected = secret != NULL ? seal_proof(secret) : NULL;

    if (expected == NULL || !ticket_equal_secret(proof, expected)) {
        q_set_error(error, Q_ERROR_DENIED, "the caller is not the cluster's node '%s'", node);
        return NULL;
    }
    return seal_text(secret, text, error);
}
