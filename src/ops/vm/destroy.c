#include "ops/vm/destroy.h"
#include "cfs/client/datacenter.h"
#include "firewall/retire_set.h"
#include "firewall/store.h"
#include "backup/jobs.h"
#include "guest/config/down.h"
#include "guest/config/volume_claims.h"
#include "guest/device/hook.h"
#include "guest/operation/restore_guard.h"
#include "guest/volume/disks.h"
#include "guest/qemu/gate.h"
#include "guest/operation/stored.h"
#include "guest/operation/write.h"
#include "guest/config/record.h"
#include "guest/volume/live_restore.h"
#include "guest/volume/release.h"
#include "ops/ha/files.h"
#include "ops/vm/config.h"
#include "ops/vm/restore_live.h"
#include "ops/vm/retained.h"
#include "replication/state/files.h"
#include "replication/replica/stale.h"
#include "storage/medium.h"
#include "storage/volume/deletion_gate.h"

/* The disks would return with their file system, under the ID of a later VM. */
static bool
check_media(StorageSet *set, const GPtrArray *volids, GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        if (!storage_check_medium(set, volids->pdata[i], error)) {
            return q_prefix_error(error, "cannot delete '%s': ", (char *)volids->pdata[i]);
        }
    }
    return true;
}

/* A VM stays as long as another one uses one of its volumes, also as the base of a linked clone. */
static bool
check_volumes(CfsClient *cfs, const GuestFile *file, uint32_t vmid, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    g_autoptr(GPtrArray) owned = guest_disks_owned(file->config, vmid);
    VolumeRelease release = { .set = set, .cfs = cfs, .vmid = vmid, .others_only = true };

    return set != NULL && check_media(set, owned, error)
           && volume_release_check(&release, owned, error);
}

bool
vm_destroy_check(const VmDestroy *args, CfsClient *cfs, const GuestFile *file, GError **error)
{
    g_auto(GuestHa) ha = { 0 };
    g_auto(GuestRecord) record = { 0 };

    /* What was left in the middle of a destroy is destroyed to the end, what of its making too: who
     * is still at it has the guest's file lock. A saved state goes with its guest. */
    const char *lock = guest_get(guest_config_main(file->config), "lock");
    bool passes = lock != NULL && q_is_word_of("create clone destroyed suspended", lock);

    if (!guest_file_check_power_lock(file, args->skiplock || passes, error)
        || !guest_ha_read(cfs, args->vmid, &ha, error)) {
        return false;
    }
    if (guest_get_bool(guest_config_main(file->config), "protection", false)) {
        return q_set_error(error, Q_ERROR_BUSY, "can't remove VM %u - protection mode enabled",
                           args->vmid);
    }
    if (ha.state != NULL && !args->purge) {
        return q_set_error(
            error, Q_ERROR_BUSY,
            "unable to remove VM %u - used in HA resources and purge parameter not set",
            args->vmid);
    }
    if (!args->purge && replication_has_jobs(cfs, args->vmid)) {
        return q_set_error(
            error, Q_ERROR_BUSY,
            "unable to remove VM %u - used in replication jobs and purge parameter not set",
            args->vmid);
    }
    if (guest_running(args->vmid)) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u is running - destroy failed", args->vmid);
    }
    if (!guest_record_read(cfs, args->vmid, &record, error)
        || !check_volumes(cfs, file, args->vmid, error)) {
        return false;
    }
    return record.kind != GUEST_RECORD_OTHERS
           || q_set_error(
               error, Q_ERROR_BUSY,
               "VM %u may still run on node '%s' - destroy failed; when that node is off: "
               "qm recover %u --node-is-off %s",
               args->vmid, record.node, args->vmid, record.node);
}

/* The VM stays if a program has one of its disks open, or that disk would lose its configuration.
 */
static bool
check_closed(StorageSet *set, const GuestFile *file, GError **error)
{
    g_autoptr(GPtrArray) owned = guest_disks_owned(file->config, file->vmid);

    for (guint i = 0; i < owned->len; i++) {
        if (!deletion_gate_check_processes(set, owned->pdata[i], error)) {
            return q_prefix_error(error, "cannot destroy VM %u: ", file->vmid);
        }
    }
    return true;
}

/* From here on nobody starts it; the file goes last, so that its id is not used again too early. */
static bool
mark_destroyed(CfsClient *cfs, GuestFile *file, GError **error)
{
    guest_set(guest_config_main(file->config), "lock", "destroyed");
    if (!guest_file_write(cfs, file, error)) {
        return false;
    }
    g_autofree char *text = cfs_read(cfs, file->path, &file->version, NULL, error);
    return text != NULL;
}

static void
free_unreferenced(Ops *ops, CfsClient *cfs, StorageSet *set, uint32_t vmid)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);

    for (guint i = 0; i < ids->len; i++) {
        Storage *storage = storage_get(set, ids->pdata[i], NULL);
        g_autoptr(GError) error = NULL;
        g_autoptr(GPtrArray) volumes = storage != NULL && storage_has_content(storage, "images")
                                           ? storage_list(storage, "images", vmid, &error)
                                           : NULL;
        g_autoptr(GPtrArray) owned = g_ptr_array_new_with_free_func(g_free);

        for (guint v = 0; volumes != NULL && v < volumes->len; v++) {
            g_ptr_array_add(owned, g_strdup(((StorageVolume *)volumes->pdata[v])->volid));
        }
        if (error != NULL) {
            ops_warn(ops, "%s", error->message);
        }
        guest_disks_free(set, cfs, owned, ops_say, ops);
    }
}

/* Runs of this node that have ended leave a record; a configuration without guest needs none. */
static bool
clear_own_record(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_auto(GuestRecord) record = { 0 };

    if (!guest_record_read(cfs, vmid, &record, error)) {
        return false;
    }
    if (record.kind == GUEST_RECORD_NONE) {
        return true;
    }
    if (record.kind != GUEST_RECORD_OURS) {
        return guest_record_void(cfs, vmid, error);
    }
    if (!gate_empty(vmid)) {
        return q_set_error(error, Q_ERROR_BUSY, "processes of VM %u are still running", vmid);
    }
    return guest_record_remove(cfs, vmid, record.start_id, error);
}

bool
vm_destroy(Ops *ops, const VmDestroy *args, GError **error)
{
    uint32_t vmid = args->vmid;
    GuestCall guest = { 0 };
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file =
        ops_guest_call(ops, vmid, &guest, error)
            ? operation_begin_read(&guest, OPERATION_DESTROY, &operation, error)
            : NULL;
    CfsClient *cfs = guest.cfs;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == NULL || !vm_destroy_check(args, cfs, file, error)
        || !check_closed(set, file, error)) {
        return false;
    }
    guest_hook_end_run(&guest, false); /* while the configuration names the script */
    vm_restore_warn_of_loss(ops, file, true);
    if (!mark_destroyed(cfs, file, error) || !clear_own_record(cfs, vmid, error)) {
        return false;
    }
    guest_down_forget(cfs, vmid);
    g_autoptr(GPtrArray) owned = guest_disks_owned(file->config, vmid);
    if (guest_disks_free(set, cfs, owned, ops_say, ops) > 0) {
        ops_warn(ops, "some disks of VM %u remain. Delete them later with: pvesm free VOLUME",
                 vmid);
    }
    if (args->unreferenced) {
        free_unreferenced(ops, cfs, set, vmid);
    }
    if (!args->is_rehearsal) {
        qemu_set_pool(ops, args->vmid, NULL);
    }
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_auto(GuestHa) ha = { 0 };
    if (!guest_ha_read(cfs, vmid, &ha, error)
        || (args->purge && ha.state != NULL && !ha_forget_resource(cfs, sid, true, error))) {
        return false;
    }
    /* A deleted resource can stay in its rules. A new VM must not join them. */
    if (ha.state == NULL && !ha_purge_rules(cfs, sid, error)) {
        return false;
    }
    if ((!args->is_rehearsal && !fw_retire_vm_set(cfs, vmid, ops_say, ops, error))
        || !replica_invalidate_all(cfs, vmid, error)
        || !backup_forget_vm(cfs, vmid, args->purge && !args->is_rehearsal, error)) {
        return false;
    }
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_remove(txn, file->path);
    bool done = (args->is_rehearsal || fw_store_remove_guest(cfs, txn, vmid, error))
                && retained_remove_vm(cfs, txn, vmid, error)
                && guest_claims_remove_in(txn, cfs, vmid, error)
                && live_restore_commit_in(cfs, txn, vmid, NULL, error)
                && cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
    live_restore_tidy(cfs, vmid);
    return done;
}
