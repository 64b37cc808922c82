#include "monitor/facts/full_size.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "replication/state/volumes.h"
#include "storage/monitor.h"

static void
full_size_free(gpointer data)
{
    FullSize *row = data;

    g_free(row->node);
    g_free(row->storage);
    g_array_unref(row->vmids);
    g_free(row);
}

static FullSize *
find_or_add(const MonitorCluster *cluster, GPtrArray *rows, const char *node, const char *storage)
{
    for (guint i = 0; i < rows->len; i++) {
        FullSize *row = rows->pdata[i];

        if (strcmp(row->node, node) == 0 && strcmp(row->storage, storage) == 0) {
            return row;
        }
    }
    g_autoptr(JsonNode) status = monitor_status(cluster, node, STORAGE_STATUS_KEY);
    JsonObject *state = status != NULL && JSON_NODE_HOLDS_OBJECT(status)
                            ? q_json_object(json_node_get_object(status), storage)
                            : NULL;
    FullSize *row = g_new(FullSize, 1);

    *row =
        (FullSize){ g_strdup(node), g_strdup(storage), g_array_new(FALSE, FALSE, sizeof(uint32_t)),
                    .total_bytes = state != NULL ? q_json_int(state, "total", 0) : 0 };
    g_ptr_array_add(rows, row);
    return row;
}

static void
add_drive(const MonitorCluster *cluster, GPtrArray *rows, const char *node, uint32_t vmid,
          const GuestDrive *drive)
{
    const char *volid = guest_drive_file(drive);
    g_autofree char *storage = g_strndup(volid, strcspn(volid, ":"));
    FullSize *row = find_or_add(cluster, rows, node, storage);

    row->disk_bytes += (uint64_t)q_property_int(drive->options, "size", 0);
    if (row->vmids->len == 0 || g_array_index(row->vmids, uint32_t, row->vmids->len - 1) != vmid) {
        g_array_append_val(row->vmids, vmid);
    }
}

GPtrArray *
full_size_list(const MonitorCluster *cluster, const GPtrArray *jobs)
{
    GPtrArray *rows = g_ptr_array_new_with_free_func(full_size_free);
    g_autoptr(StorageSet) set = jobs != NULL ? storage_set_read(cluster->cfs, NULL) : NULL;

    for (guint i = 0; set != NULL && i < jobs->len; i++) {
        const MonitorJob *job = jobs->pdata[i];
        g_autofree char *node = job->sync ? guest_find_node(cluster->cfs, job->vmid, NULL) : NULL;
        g_autoptr(GuestFile) file =
            node != NULL ? guest_file_read(cluster->cfs, node, job->vmid, NULL) : NULL;
        g_autoptr(GPtrArray) drives =
            file != NULL ? replication_discarding_drives(set, file->config, job->vmid) : NULL;

        for (guint k = 0; drives != NULL && k < drives->len; k++) {
            add_drive(cluster, rows, node, job->vmid, drives->pdata[k]);
            if (strcmp(node, job->target) != 0) {
                add_drive(cluster, rows, job->target, job->vmid, drives->pdata[k]);
            }
        }
    }
    return rows;
}
