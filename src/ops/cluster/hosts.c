#include "ops/cluster/hosts.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_file.h"
#include "cluster/host_id.h"
#include "ops/cluster/tree.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/service.h"

char *
cluster_hosts_read(CfsClient *cfs, const char *node)
{
    g_autofree char *path = g_strdup_printf(HOSTS_PATH, node);
    char *hosts = cfs_read_or_empty(cfs, path, NULL, NULL);

    return hosts != NULL ? hosts : g_strdup("");
}

bool
cluster_hosts_append(CfsClient *cfs, CfsTxn *txn, const char *node, GError **error)
{
    g_autofree char *path = g_strdup_printf(HOSTS_PATH, node);
    g_autofree char *directory = g_path_get_dirname(path);
    uint64_t version = CFS_ABSENT;
    g_autofree char *hosts = cfs_read_or_empty(cfs, path, &version, error);
    /* A node that is offline keeps the list in which the old ID is replaced. */
    g_autofree char *id = hosts != NULL && !host_id_is_replaced(hosts) ? host_id_read() : NULL;

    if (hosts == NULL || (id == NULL && (id = host_id_create(error)) == NULL)
        || !cluster_tree_make_dirs(cfs, txn, directory, error)) {
        return false;
    }
    g_autofree char *longer = g_strconcat(hosts, g_str_has_suffix(hosts, id) ? "" : id, NULL);
    cfs_txn_if_version(txn, path, version);
    cfs_txn_write(txn, path, longer);
    unlink(COROSYNC_REPLACED_KEY_FILE);
    return true;
}

bool
cluster_hosts_record(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    return cluster_hosts_append(cfs, txn, node, error)
           && cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
}

bool
cluster_hosts_ensure(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *path = g_strdup_printf(HOSTS_PATH, node);
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, 0, NULL); /* a join appends its own */
    g_autofree char *hosts = cfs_read_or_empty(cfs, path, NULL, error);

    return hosts != NULL
           && (lock == NULL || *hosts != '\0' || cluster_hosts_record(cfs, node, error));
}

bool
cluster_exclude_if_replaced(const char *hosts)
{
    static _Atomic bool is_stopped;
    g_autoptr(GError) error = NULL;

    if (!host_id_is_replaced(hosts)) {
        return false;
    }
    g_autoptr(QFileLock) lock = host_id_lock_replaced(hosts);
    if (lock == NULL) {
        return true;
    }
    /* Without its key, Corosync does not start at the next boot either. */
    bool had_key = rename(COROSYNC_KEY_FILE, COROSYNC_REPLACED_KEY_FILE) == 0;
    if (had_key || !is_stopped) {
        q_err(HOST_IS_REPLACED ". " HOST_IS_REPLACED_REMEDY);
        q_service_kill(COROSYNC_SERVICE);
        is_stopped = q_service_stop(COROSYNC_SERVICE, &error);
    }
    if (error != NULL) {
        q_warn("%s", error->message);
    }
    return true;
}
