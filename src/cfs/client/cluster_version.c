#include "cfs/client/cluster_version.h"
#include "base/error.h"

enum { RISE_POLLS_MAX = 100, RISE_POLL_US = 20 * 1000 };

ClusterVersion *
cluster_version_read(CfsClient *cfs, GError **error)
{
    for (int polls = 0;; polls++) {
        g_autoptr(JsonObject) ok = cfs_client_call(cfs, "version", NULL, CFS_TIMEOUT_MS, error);

        if (ok == NULL) {
            g_prefix_error(error, "cannot read the cluster version: ");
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
