#include "guest/config/record.h"
#include <string.h>
#include "base/hold_id.h"
#include "guest/config/down.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/process.h"
#include "guest/qemu/writes.h"

#define WRITES_WAIT_MS 3000

void
guest_record_clear(GuestRecord *record)
{
    g_clear_pointer(&record->node, g_free);
    g_clear_pointer(&record->start_id, g_free);
}

bool
guest_record_read(CfsClient *cfs, uint32_t vmid, GuestRecord *record, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, vmid, error);

    *record = (GuestRecord){ .kind = GUEST_RECORD_NONE };
    if (runs == NULL) {
        return false;
    }
    for (guint i = 0; i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (run->vmid != vmid) {
            continue;
        }
        bool ours = strcmp(run->node, cfs_client_node(cfs)) == 0
                    && strcmp(run->boot, cfs_client_boot(cfs)) == 0;
        record->kind = ours        ? GUEST_RECORD_OURS
                       : run->dead ? GUEST_RECORD_DEAD
                                   : GUEST_RECORD_OTHERS;
        record->node = g_strdup(run->node);
        record->start_id = g_strdup(run->start_id);
        record->guard = run->guard;
        record->is_void = run->is_void;
        record->migrating = run->mig_id != NULL;
    }
    return true;
}

void
guest_record_note_down(CfsClient *cfs, uint32_t vmid, const GuestRecord *record)
{
    if (record->kind != GUEST_RECORD_NONE && record->kind != GUEST_RECORD_OTHERS
        && !q_is_hold_id(record->start_id)) {
        guest_down_note_end(cfs, vmid, record->node, record->start_id,
                            record->kind == GUEST_RECORD_DEAD);
    }
}

bool
guest_record_void(CfsClient *cfs, uint32_t vmid, GError **error)
{
    CfsTxn *txn = cfs_txn_new();
    g_autoptr(GError) failed = NULL;
    g_auto(GuestRecord) record = {};
    bool is_known = guest_record_read(cfs, vmid, &record, nullptr);

    cfs_txn_if_dead(txn, vmid);
    cfs_txn_run_clear(txn, vmid);
    if (cfs_txn_commit(cfs, txn, NULL, &failed)) {
        if (is_known) {
            guest_record_note_down(cfs, vmid, &record);
        }
        return true;
    }
    if (g_error_matches(failed, Q_ERROR, Q_ERROR_CONFLICT)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "VM %u is running again: it was resumed or started meanwhile", vmid);
    }
    g_propagate_prefixed_error(error, g_steal_pointer(&failed), "run record of VM %u: ", vmid);
    return false;
}

bool
guest_record_remove(CfsClient *cfs, uint32_t vmid, const char *start_id, GError **error)
{
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autoptr(GError) failed = NULL;

    if (!guest_check_not_frozen(vmid, error)) {
        return false;
    }
    /* Without the record another node may start the VM, so no write of this start may be left. */
    if (!guest_writes_end(vmid, WRITES_WAIT_MS, error)) {
        return q_prefix_error(error, "VM %u: ", vmid);
    }
    g_auto(GuestRecord) record = {};
    if (!q_is_hold_id(start_id) && guest_record_read(cfs, vmid, &record, nullptr)
        && g_strcmp0(record.start_id, start_id) == 0) {
        guest_record_note_down(cfs, vmid, &record);
    }
    cfs_txn_if_run(txn, vmid, start_id);
    cfs_txn_run_clear(txn, vmid);
    if (cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, &failed)) {
        return true;
    }
    g_auto(GuestRecord) now = { 0 };
    if (g_error_matches(failed, Q_ERROR, Q_ERROR_CONFLICT)
        && guest_record_read(cfs, vmid, &now, NULL) && g_strcmp0(now.start_id, start_id) != 0) {
        return true; /* somebody has cleared it before us, perhaps this very update sent twice */
    }
    g_propagate_prefixed_error(error, g_steal_pointer(&failed), "run record of VM %u: ", vmid);
    return false;
}

bool
guest_check_recorded(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_auto(GuestRecord) record = { 0 };
    GuestProcess process;

    if (!guest_process(vmid, &process)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u not running", vmid);
    }
    g_autofree char *start_id = guest_process_start_id(process.pid);
    if (!guest_record_read(cfs, vmid, &record, error)) {
        return false;
    }
    bool is_recorded = record.kind == GUEST_RECORD_OURS && !record.is_void
                       && g_strcmp0(record.start_id, start_id) == 0;
    if (is_recorded && record.migrating) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "VM %u is being migrated: try again when that has ended", vmid);
    }
    return is_recorded
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "VM %u: the QEMU process on this node is not the recorded one: it can "
                          "only be stopped",
                          vmid);
}
