#include "api/storage/replicas.h"
#include "guest/config/file.h"
#include "guest/device/resources.h"
#include "replication/core/job.h"
#include "replication/state/files.h"
#include "storage/medium.h"

/* Returns: (nullable): a node that has a replica of the VM, or gets one */
static const char *
find_replica(const GPtrArray *nodes, const GPtrArray *jobs, uint32_t vmid)
{
    GuestReplica replica;

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == vmid) {
            return job->target;
        }
    }
    for (guint i = 0; i < nodes->len; i++) {
        if (guest_node_replica(nodes->pdata[i], vmid, &replica)) {
            return ((const GuestNode *)nodes->pdata[i])->name;
        }
    }
    return NULL;
}

static bool
replicates_to(CfsClient *cfs, const GuestNode *home, uint32_t vmid, const char *id)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, home->name, vmid, NULL);
    g_autofree char *prefix = g_strconcat(id, ":", NULL);

    if (file == NULL) {
        return false;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, vmid);
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, home);
    for (guint i = 0; i < disks->len; i++) {
        const GuestLocalDisk *disk = &g_array_index(disks, GuestLocalDisk, i);

        if (disk->owned && disk->replicate && g_str_has_prefix(disk->volume, prefix)) {
            return true;
        }
    }
    return false;
}

bool
api_storage_check_no_replicas(ApiCall *call, const char *id, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, error) : NULL;
    g_autoptr(StorageSet) set = jobs != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) nodes = guest_nodes_read(cfs, set, NULL);
    for (guint i = 0; i < nodes->len; i++) {
        const GuestNode *home = nodes->pdata[i];
        g_autoptr(GArray) vmids = guest_list(cfs, home->name, NULL);

        for (guint k = 0; vmids != NULL && k < vmids->len; k++) {
            uint32_t vmid = g_array_index(vmids, uint32_t, k);
            const char *node = find_replica(nodes, jobs, vmid);

            if (node != NULL && !storage_is_same_on(set, id, home->name, node)
                && replicates_to(cfs, home, vmid, id)) {
                return api_blame(error, "shared",
                                 "storage '%s' is not shared: node '%s' has its own replica of VM "
                                 "%u there. The option shares nothing, and is only for a storage "
                                 "that all nodes already reach. If you have made it one, first "
                                 "delete the replication jobs of its VMs",
                                 id, node, vmid);
            }
        }
    }
    return true;
}
