#include "cfs/client/cluster_version.h"
#include "base/error.h"

enum { RISE_POLLS_MAX = 100, RISE_POLL_US = 20 * 1000 };

/* The package restarts quorate-cfsd after it has replaced the commands. */
static ClusterVersion *
beside_old_daemon(CfsClient *cfs)
{
    ClusterVersion *cluster = cluster_version_new(FORMAT_VERSION_IMPLICIT);

    cluster_version_add(cluster, cfs_client_node(cfs), FORMAT_VERSION_IMPLICIT);
    return cluster;
}

ClusterVersion *
cluster_version_read(CfsClient *cfs, GError **error)
{
    for (int polls = 0;; polls++) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(JsonObject) ok = cfs_client_call(cfs, "version", NULL, CFS_TIMEOUT_MS, &cause);

        if (g_error_matches(cause, Q_ERROR, Q_ERROR_UNSUPPORTED)) {
            return beside_old_daemon(cfs);
        }
        if (ok == NULL) {
            g_propagate_prefixed_error(error, g_steal_pointer(&cause),
                                       "cannot read the cluster version: ");
            return NULL;
        }
        if (!q_json_bool(ok, "rising", false) || polls == RISE_POLLS_MAX) {
            return cluster_version_from_json(ok);
        }
        g_usleep(RISE_POLL_US);
    }
}

bool
cluster_version_at_least(CfsClient *cfs, int version)
{
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, NULL);

    return cluster != NULL && cluster->version >= version;
}

bool
cluster_version_require(CfsClient *cfs, int version, const char *what, GError **error)
{
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, error);

    return cluster != NULL && cluster_version_check(cluster, version, what, error);
}

bool
cluster_version_check_peer(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, NULL);

    return cluster == NULL || cluster_version_check_member(cluster, node, error);
}
