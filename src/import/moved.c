#include "import/moved.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/config/import_hold.h"
#include "replication/state/files.h"

/* Returns: (transfer full): as guest_import_moved_disks(), or "" */
static char *
read_moved(Ops *ops, const char *node, uint32_t vmid, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/moved-disks", node);
    g_autoptr(JsonObject) parameters = q_json_with_int("vmid", vmid);
    g_autoptr(JsonNode) text =
        ops->host->call_node(ops->data, node, "GET", path, parameters, error);

    if (text == NULL) {
        return NULL;
    }
    const char *value = JSON_NODE_HOLDS_VALUE(text) ? json_node_get_string(text) : NULL;
    return g_strdup(value != NULL ? value : "");
}

/* A replicated VM may have been on any node at the move. This node checks the shared storages for
 * one that is offline. Returns: the number of findings */
static guint
check_vm(Ops *ops, const GPtrArray *online, const char *owner, uint32_t vmid)
{
    bool is_replicated = replication_has_jobs(ops->cfs, vmid);
    bool is_online =
        g_ptr_array_find_with_equal_func((GPtrArray *)online, owner, g_str_equal, NULL);
    guint findings = 0;

    for (guint i = 0; i < online->len; i++) {
        const char *node = online->pdata[i];
        g_autoptr(GError) error = NULL;

        if (!is_replicated && strcmp(node, is_online ? owner : ops->node) != 0) {
            continue;
        }
        g_autofree char *moved = read_moved(ops, node, vmid, &error);
        if (moved == NULL) {
            ops_warn(ops, "cannot look for moved disks of VM %u on node '%s': %s", vmid, node,
                     error->message);
        } else if (*moved != '\0') {
            ops_warn(ops, "VM %u on node '%s': %s", vmid, node, moved);
        }
        findings += g_strcmp0(moved, "") != 0;
    }
    return findings;
}

bool
import_check_moved(Ops *ops, bool force, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(ops->cfs, "nodes", error);
    g_autoptr(GHashTable) members = cfs_online_nodes(ops->cfs);
    guint findings = 0;

    g_hash_table_add(members, g_strdup(ops->node)); /* also without a cluster */
    g_autoptr(GPtrArray) online = q_sorted_keys(members);
    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        g_autoptr(GArray) vmids = node->is_dir ? guest_list(ops->cfs, node->name, error) : NULL;

        if (node->is_dir && vmids == NULL) {
            return false;
        }
        for (guint k = 0; vmids != NULL && k < vmids->len; k++) {
            findings += check_vm(ops, online, node->name, g_array_index(vmids, uint32_t, k));
        }
    }
    return nodes != NULL
           && (force || findings == 0
               || q_set_error(error, Q_ERROR_BUSY,
                              "cannot confirm the import: the VMs named above would start from old "
                              "images. Define the new storages with 'pvesm add' and attach the "
                              "moved disks with 'qm set', or add --force"));
}
