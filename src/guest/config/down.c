#include "guest/config/down.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "sys/clock.h"
#include "sys/log.h"

#define DOWN_DIR "priv/vm-down"

constexpr int DOWN_CLUSTER_VERSION = 6; /* an older node would not remove the record */

void
guest_down_record(CfsClient *cfs, uint32_t vmid, const char *node, const char *cause)
{
    g_auto(GuestHa) ha = {};
    g_autoptr(GError) error = nullptr;

    if ((guest_ha_read(cfs, vmid, &ha, nullptr) && ha.managed)
        || !cluster_version_at_least(cfs, DOWN_CLUSTER_VERSION)) {
        return;
    }
    g_autoptr(JsonObject) record = q_json_with_int("time", q_clock_wall_s());
    json_object_set_string_member(record, "node", node);
    json_object_set_string_member(record, "cause", cause);
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);
    g_autofree char *path = g_strdup_printf(DOWN_DIR "/%u", vmid);
    cfs_try_mkdir(cfs, DOWN_DIR);
    if (!cfs_write(cfs, path, text, CFS_ANY, &error)) {
        q_warn("cannot record that VM %u is down, so the verdict will not name it: %s", vmid,
               error->message);
    }
}

void
guest_down_forget(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(DOWN_DIR "/%u", vmid);
    g_autofree char *text = cfs_read(cfs, path, nullptr, nullptr, nullptr);
    g_autoptr(GError) error = nullptr;

    if (text == nullptr) {
        return;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_remove(txn, path);
    if (!cfs_txn_commit(cfs, txn, nullptr, &error)) {
        q_warn("VM %u stays recorded as down until its next start or stop: %s", vmid,
               error->message);
    }
}

JsonObject *
guest_down_list(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, DOWN_DIR, &cause);

    if (entries == nullptr && cause->code != Q_ERROR_NOT_FOUND) {
        q_propagate_error(error, &cause);
        return nullptr;
    }
    JsonObject *records = json_object_new();
    for (guint i = 0; entries != nullptr && i < entries->len; i++) {
        const char *vmid = ((const CfsEntry *)entries->pdata[i])->name;
        g_autofree char *path = g_strconcat(DOWN_DIR "/", vmid, nullptr);
        g_autofree char *text = cfs_read(cfs, path, nullptr, nullptr, nullptr);

        if (text != nullptr) {
            json_object_set_object_member(
                records, vmid, q_json_parse_object(text, -1, nullptr) ?: json_object_new());
        }
    }
    return records;
}
