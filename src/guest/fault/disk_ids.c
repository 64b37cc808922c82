#include "guest/fault/disk_ids.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "storage/node/scsi_disk.h"
#include "storage/plugins/iscsi.h"

constexpr int SINCE_VERSION = 6; /* a node of 0.5.0 would not forget a detached disk */
constexpr int WRITE_TRIES = 5;

static char *
ids_path(uint32_t vmid)
{
    return g_strdup_printf(DISK_IDS_DIR "/%u.json", vmid);
}

static JsonObject *
read_ids(CfsClient *cfs, const char *path, uint64_t *version, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, path, version, error);

    if (text == nullptr) {
        return nullptr;
    }
    JsonObject *ids =
        *version == CFS_ABSENT ? json_object_new() : q_json_parse_object(text, -1, nullptr);
    if (ids == nullptr) {
        q_set_error(error, Q_ERROR_INVALID,
                    "the record of its disks is damaged; make sure that they are the right ones, "
                    "and run: rm /etc/pve/%s",
                    path);
    }
    return ids;
}

JsonObject *
disk_ids_read(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *path = ids_path(vmid);
    uint64_t version = CFS_ABSENT;

    return read_ids(cfs, path, &version, error);
}

static void
put(CfsTxn *txn, const char *path, JsonObject *ids)
{
    g_autofree char *text = q_json_object_text(ids, Q_JSON_COMPACT);

    if (json_object_get_size(ids) == 0) {
        cfs_txn_remove(txn, path);
    } else {
        cfs_txn_write(txn, path, text);
    }
}

void
disk_ids_forget_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const GPtrArray *volumes)
{
    g_autofree char *path = ids_path(vmid);
    g_autoptr(JsonObject) ids = disk_ids_read(cfs, vmid, nullptr);

    if (ids == nullptr) {
        return;
    }
    guint before = json_object_get_size(ids);
    for (guint i = 0; i < volumes->len; i++) {
        json_object_remove_member(ids, volumes->pdata[i]);
    }
    if (json_object_get_size(ids) < before) {
        put(txn, path, ids);
    }
}

static bool
try_set(CfsClient *cfs, const char *path, const char *volume, const char *wwid, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(JsonObject) ids = read_ids(cfs, path, &version, error);

    if (ids == nullptr || g_strcmp0(q_json_string(ids, volume, nullptr), wwid) == 0) {
        return ids != nullptr;
    }
    json_object_remove_member(ids, volume);
    q_json_set_optional(ids, volume, wwid);
    if (version == CFS_ABSENT) {
        cfs_try_mkdir(cfs, DISK_IDS_DIR);
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, path, version);
    put(txn, path, ids);
    return cfs_txn_commit(cfs, txn, nullptr, error);
}

bool
disk_ids_set(CfsClient *cfs, uint32_t vmid, const char *volume, const char *wwid, GError **error)
{
    g_autofree char *path = ids_path(vmid);

    if (wwid != nullptr && !cluster_version_at_least(cfs, SINCE_VERSION)) {
        return true;
    }
    for (int tries = 1;; tries++) {
        g_autoptr(GError) cause = nullptr;

        if (try_set(cfs, path, volume, wwid, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || tries == WRITE_TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

bool
disk_ids_accept(CfsClient *cfs, uint32_t vmid, const char *volume, const char *wwid, GError **error)
{
    g_autoptr(JsonObject) ids = disk_ids_read(cfs, vmid, error);
    g_autoptr(StorageSet) set = ids != nullptr ? storage_set_read(cfs, error) : nullptr;

    if (set == nullptr) {
        return false;
    }
    if (!json_object_has_member(ids, volume)) {
        return q_set_error(error, Q_ERROR_INVALID, "VM %u has no stored WWID for '%s'", vmid,
                           volume);
    }
    g_autoptr(GPtrArray) current = iscsi_volume_current_wwids(set, volume, nullptr);
    bool is_none = g_str_equal(wwid, "none");
    if (current != nullptr && (is_none ? current->len > 0 : !scsi_wwids_contain(current, wwid))) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "on node '%s', '%s' has the WWID %s, not %s: check the WWID, or run the "
                           "command on the VM's node",
                           cfs_client_node(cfs), volume,
                           current->len > 0 ? (char *)current->pdata[0] : "none", wwid);
    }
    return disk_ids_set(cfs, vmid, volume, is_none ? nullptr : wwid, error);
}
