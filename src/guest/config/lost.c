#include "cfs/client/queries.h"
#include "guest/config/lost.h"

bool
guest_check_id_unused(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, vmid, error);
    const CfsRun *run = runs != NULL ? cfs_runs_find(runs, vmid) : NULL;

    if (run != NULL && !run->is_void) {
        return q_set_error(
            error, Q_ERROR_EXISTS,
            "VM %u is running on node '%s' without its configuration file; see 'pvecm doctor'",
            vmid, run->node);
    }
    return runs != NULL;
}
