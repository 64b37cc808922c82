#include "storage/config/backup_cluster.h"

char *
storage_backup_cluster(CfsClient *cfs, GError **error)
{
    g_autoptr(CfsClient) own = cfs == nullptr ? cfs_client_connect("backup", error) : nullptr;

    if (cfs == nullptr && own == nullptr) {
        return nullptr;
    }
    g_autoptr(JsonObject) quorum =
        cfs_client_call(cfs != nullptr ? cfs : own, "quorum", nullptr, CFS_TIMEOUT_MS, error);
    if (quorum == nullptr) {
        return nullptr;
    }
    JsonObject *witness = q_json_object(quorum, "witness");
    const char *id = witness != nullptr ? q_json_string(witness, "cluster", "") : "";
    if (*id == '\0') {
        q_set_error(error, Q_ERROR_NO_QUORUM, "this node has not joined its cluster yet");
        return nullptr;
    }
    return g_strdup(id);
}
