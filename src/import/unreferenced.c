#include "import/unreferenced.h"
#include "base/json.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"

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

typedef struct {
    Ops *ops;
    StorageSet *set;
    GHashTable *online;
    guint unreferenced, unlisted;
} Check;

/* Looks for disks of the VMs of @node. Any node can list a shared storage for an offline one. */
static void
check_storage(Check *check, const char *node, const char *id, const char *lister)
{
    Ops *ops = check->ops;
    g_autofree char *path = g_strdup_printf("/nodes/%s/storage/%s/content", lister, id);
    g_autoptr(JsonObject) parameters = q_json_with_string("content", "images");
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) list =
        ops->host->call_node(ops->data, lister, "GET", path, parameters, &error);

    if (list == NULL) {
        ops_warn(ops, "cannot look for newer disks on storage '%s' of node '%s': %s", id, lister,
                 error->message);
        check->unlisted++;
        return;
    }
    JsonArray *rows = q_json_rows(list);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        uint32_t vmid = (uint32_t)q_json_int(row, "vmid", 0);
        const char *volid = q_json_string(row, "volid", "");

        if (is_unreferenced(ops, check->set, node, vmid, volid)) {
            ops_warn(ops, "VM %u on node '%s' owns '%s', which is not in its configuration", vmid,
                     node, volid);
            check->unreferenced++;
        }
    }
}

static void
check_node(Check *check, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(check->set);
    const char *here = check->ops->node;

    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];
        const QSection *section = storage_set_section(check->set, id, NULL);
        g_auto(GStrv) content = storage_section_content(section);

        if (!storage_available_on(check->set, id, node, NULL)
            || !g_strv_contains((const char *const *)content, "images")) {
            continue;
        }
        if (g_hash_table_contains(check->online, node)) {
            check_storage(check, node, id, node);
        } else if (storage_section_is_shared(section)
                   && storage_available_on(check->set, id, here, NULL)) {
            check_storage(check, node, id, here);
        } else {
            ops_warn(check->ops,
                     "cannot look for newer disks on storage '%s': node '%s' is not online", id,
                     node);
            check->unlisted++;
        }
    }
}

bool
import_check_unreferenced(Ops *ops, bool force, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(ops->cfs, error);
    g_autoptr(GPtrArray) nodes = set != NULL ? cfs_list(ops->cfs, "nodes", error) : NULL;
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    Check check = { .ops = ops, .set = set, .online = online };

    if (nodes == NULL) {
        return false;
    }
    g_hash_table_add(online, g_strdup(ops->node)); /* also without a cluster */
    for (guint i = 0; i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];

        if (!node->is_dir) {
            continue;
        }
        g_autoptr(GArray) vmids = guest_list(ops->cfs, node->name, error);
        if (vmids == NULL) {
            return false;
        }
        if (vmids->len > 0) {
            check_node(&check, node->name);
        }
    }
    if (!force && check.unreferenced > 0) {
        return q_set_error(
            error, Q_ERROR_BUSY,
            "cannot confirm the import: the disks named above may have been added or moved after "
            "the backup. Attach them with 'qm set', list them as unused with 'qm disk rescan' on "
            "their node, or add --force");
    }
    return force || check.unlisted == 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "cannot confirm the import: a disk may have moved to a storage named "
                          "above after the backup. Make those storages available, or add --force");
}
