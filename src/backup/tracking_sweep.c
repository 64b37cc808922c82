#include "backup/tracking_sweep.h"
#include <string.h>
#include "guest/operation/operation.h"
#include "guest/qemu/changes.h"
#include "guest/disk/tracking.h"
#include "guest/volume/disks.h"
#include "storage/restic/store.h"

/* Returns: (transfer full) (element-type utf8): of all storages of the type restic */
static GPtrArray *
storage_tokens(StorageSet *set)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    GPtrArray *tokens = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], NULL);

        if (section != NULL && restic_is_storage(section)) {
            g_ptr_array_add(tokens, tracking_storage_token(ids->pdata[i]));
        }
    }
    return tokens;
}

static bool
is_of_storage(const TrackingName *name, gconstpointer storage)
{
    return strcmp(name->storage, storage) == 0;
}

static bool
remove_live(CfsClient *cfs, StorageSet *set, uint32_t vmid, const char *storage)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);
    const GuestSection *config = file != NULL ? guest_config_main(file->config) : NULL;
    g_autoptr(Qmp) qmp = config != NULL && guest_disks_answer(set, config, NULL)
                             ? qmp_connect(vmid, QMP_CONNECT_MS, NULL)
                             : NULL;
    g_autoptr(GPtrArray) disks = qmp != NULL ? live_backup_disks(qmp, config, NULL) : NULL;

    for (guint i = 0; disks != NULL && i < disks->len; i++) {
        tracking_remove_live(qmp, disks->pdata[i], is_of_storage, storage);
    }
    return disks != NULL;
}

static bool
has_left(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, &error);

    return file == NULL && error->code == Q_ERROR_NOT_FOUND && !guest_running(vmid);
}

static void
sweep_vm(CfsClient *cfs, StorageSet *set, GPtrArray *known, uint32_t vmid)
{
    g_autoptr(GPtrArray) storages = tracking_storages(vmid);

    if (operation_has_journal(vmid, OPERATION_MIGRATE)
        || operation_has_journal(vmid, OPERATION_BACKUP)) {
        return;
    }
    if (has_left(cfs, vmid)) {
        tracking_forget(vmid, NULL);
        return;
    }
    for (guint i = 0; i < storages->len; i++) {
        if (!g_ptr_array_find_with_equal_func(known, storages->pdata[i], g_str_equal, NULL)
            && (!guest_running(vmid) || remove_live(cfs, set, vmid, storages->pdata[i]))) {
            tracking_forget(vmid, storages->pdata[i]);
        }
    }
}

static bool
sweep(JobRun *run, GError **error)
{
    g_autoptr(GArray) vmids = guest_changes_guests();

    for (guint i = vmids->len; i > 0; i--) {
        if (!tracking_is_wanted(g_array_index(vmids, uint32_t, i - 1))) {
            g_array_remove_index_fast(vmids, i - 1);
        }
    }
    g_autoptr(StorageSet) set = vmids->len > 0 ? storage_set_read(run->cfs, error) : NULL;
    g_autoptr(GPtrArray) known = set != NULL ? storage_tokens(set) : NULL;

    for (guint i = 0; known != NULL && i < vmids->len; i++) {
        sweep_vm(run->cfs, set, known, g_array_index(vmids, uint32_t, i));
    }
    return set != NULL || vmids->len == 0;
}

const JobRow backup_tracking_sweep_job = {
    .name = "backup-bitmaps",
    .action = "remove unused dirty bitmaps",
    .run = sweep,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = 30 * 1000,
    .deadline_ms = 10 * 60 * 1000,
};
