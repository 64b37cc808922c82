#include "import/unreferenced.h"
#include "base/json.h"
#include "base/sorted.h"
#include "cfs/queries.h"
#include "guest/core/volumes.h"
#include "guest/disks.h"
#include "guest/file.h"

/* Volumes of VMs on other nodes, such as replicas, do not count. */
static bool
is_unreferenced(Ops *ops, StorageSet *set, const char *node, uint32_t vmid, const char *volid)
{
    g_autoptr(GuestFile) file = guest_file_read(ops->cfs, node, vmid, NULL);

    if (file == NULL || guest_volume_is_internal(volid)) {
        return false;
    }
    g_autofree char *reference = guest_disk_named(set, file->config, volid, true);
    return reference == NULL;
}

/* Returns: the number of unreferenced disks. A storage that is down does not delay all VMs. */
static guint
check_storage(Ops *ops, StorageSet *set, const char *node, const char *id)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/storage/%s/content", node, id);
    g_autoptr(JsonObject) parameters = q_json_with_string("content", "images");
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) list =
        ops->host->call_node(ops->data, node, "GET", path, parameters, &error);
    guint count = 0;

    if (list == NULL) {
        ops_warn(ops, "cannot look for newer disks on storage '%s' of node '%s': %s", id, node,
                 error->message);
        return 0;
    }
    JsonArray *rows = q_json_rows(list);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        uint32_t vmid = (uint32_t)q_json_int(row, "vmid", 0);
        const char *volid = q_json_string(row, "volid", "");

        if (is_unreferenced(ops, set, node, vmid, volid)) {
            ops_warn(ops, "VM %u on node '%s' owns '%s', which is not in its configuration", vmid,
                     node, volid);
            count++;
        }
    }
    return count;
}

static guint
check_node(Ops *ops, StorageSet *set, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    guint count = 0;

    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];
        g_auto(GStrv) content = storage_section_content(storage_set_section(set, id, NULL));

        if (storage_available_on(set, id, node, NULL)
            && g_strv_contains((const char *const *)content, "images")) {
            count += check_storage(ops, set, node, id);
        }
    }
    return count;
}

bool
import_check_unreferenced(Ops *ops, bool force, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(ops->cfs, error);
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    guint count = 0;

    if (set == NULL) {
        return false;
    }
    g_hash_table_add(online, g_strdup(ops->node)); /* also without a cluster */
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);
    for (guint i = 0; i < nodes->len; i++) {
        count += check_node(ops, set, nodes->pdata[i]);
    }
    return count == 0 || force
           || q_set_error(error, Q_ERROR_BUSY,
                          "cannot confirm the import: the disks named above may have been added or "
                          "moved after the backup. Attach them with 'qm set', list them as unused "
                          "with 'qm disk rescan' on their node, or add --force");
}
