#include "ops/conversion/disk_lists.h"
#include "guest/fault/disk_list.h"

static bool
always(const ListedDisk *lacking, gpointer data)
{
    return true;
}

static bool
list_disks_on(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(GArray) vmids = guest_list(cfs, node, error);

    for (guint i = 0; vmids != nullptr && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, error);

        if (file == nullptr || !disk_list_update(cfs, vmid, file, always, nullptr, error)) {
            return q_prefix_error(error, "VM %u: ", vmid);
        }
    }
    return vmids != nullptr;
}

bool
conversion_list_disks(const Conversion *conversion, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(conversion->cfs, "nodes", error);

    for (guint i = 0; nodes != nullptr && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];

        if (node->is_dir && !list_disks_on(conversion->cfs, node->name, error)) {
            return false;
        }
    }
    return nodes != nullptr;
}
