#include "guest/node/reconcile.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "guest/config/volume_claims.h"
#include "guest/device/hook.h"
#include "guest/effects.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate.h"
#include "guest/migrate/migrate_priv.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/operation/operation.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

/*
 * S43: what runs here and what the cluster has on record are brought together: a QEMU without its
 * own run record is killed, never adopted; a record without its QEMU is cleared.
 */

static void
add_vmid(GHashTable *vmids, uint32_t vmid)
{
    g_hash_table_add(vmids, GUINT_TO_POINTER(vmid));
}

/* (transfer full): a set of vmids. One that was killed leaves its pid file; one that has exited
 * leaves only the marker of its post-stop hook. */
static GHashTable *
find_pid_files(void)
{
    GHashTable *vmids = g_hash_table_new(NULL, NULL);
    g_autoptr(GArray) found = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");
    g_autoptr(GArray) hooked = q_dir_numbers(Q_GUEST_RUN_DIR, GUEST_HOOK_MARKER);

    g_array_append_vals(found, hooked->data, hooked->len);
    for (guint i = 0; i < found->len; i++) {
        add_vmid(vmids, g_array_index(found, uint32_t, i));
    }
    return vmids;
}

/* Everybody who may live here: by gate, and by pid file for those without a gate. */
static GHashTable *
find_local(GHashTable *pid_files, GError **error)
{
    g_autoptr(GPtrArray) gates = gate_list(error);
    GHashTableIter iter;
    gpointer key;

    if (gates == NULL) {
        return NULL;
    }
    GHashTable *vmids = g_hash_table_new(NULL, NULL);
    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];

        if (gate->populated) {
            add_vmid(vmids, gate->vmid);
        }
    }
    g_hash_table_iter_init(&iter, pid_files);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        if (guest_running(GPOINTER_TO_UINT(key))) {
            g_hash_table_add(vmids, key);
        }
    }
    return vmids;
}

static void
say_log(const char *line, gpointer data)
{
    q_info("%s", line);
}

/* Who holds the guest's file lock is at work on it: its process is not left over. */
static void
end_unrecorded(CfsClient *cfs, uint32_t vmid, bool *later, GError **error)
{
    g_autoptr(Operation) lock = operation_try(vmid);
    GuestCall call = { .cfs = cfs, .vmid = vmid, .undo = &guest_effects, .say = say_log };
    g_auto(GuestRecord) record = { 0 };
    GuestProcess process;

    if (lock == NULL) {
        *later = true;
        return;
    }
    /* Read again under the lock: a start that was under way may have ended well meanwhile. */
    bool alive = guest_process(vmid, &process);
    g_autofree char *start_id = alive ? guest_process_start_id(process.pid) : NULL;
    if (!guest_record_read(cfs, vmid, &record, error) || record.migrating
        || (record.kind == GUEST_RECORD_OURS && !record.is_void
            && g_strcmp0(record.start_id, start_id) == 0)
        || (record.kind != GUEST_RECORD_NONE && migrate_serves(vmid))) {
        return;
    }
    q_warn("VM %u runs on this node, but the cluster has no record of that (%s): killing it", vmid,
           record.kind == GUEST_RECORD_NONE ? "there is none" : record.node);
    guest_kill(&call, error);
}

static void
clear_leftover(CfsClient *cfs, const CfsRun *run, bool *later, GError **error)
{
    g_autoptr(Operation) lock = operation_try(run->vmid);
    GuestCall call = { .cfs = cfs, .vmid = run->vmid, .undo = &guest_effects, .say = say_log };

    /* Under the lock nobody starts it; empty gate and no process: it is dead, we know it. */
    if (lock == NULL || !guest_end_orphans(&call, error) || guest_running(run->vmid)
        || !gate_empty(run->vmid) || guest_is_frozen(run->vmid)) {
        *later = true;
        return;
    }
    q_info("VM %u is no longer running on this node: recording that", run->vmid);
    guest_remove_traces(&call);
    /* @run was read without the lock: a task may have removed it, and run the hook. */
    g_auto(GuestRecord) record = { 0 };
    if (!guest_record_read(cfs, run->vmid, &record, error)) {
        return;
    }
    if (guest_record_remove(cfs, run->vmid, run->start_id, error)) {
        gate_tidy(GATE_UNGUARDED, run->vmid);
        gate_tidy(run->guard, run->vmid);
        if (record.kind == GUEST_RECORD_NONE || g_strcmp0(record.start_id, run->start_id) == 0) {
            guest_hook_end_run(&call, record.kind != GUEST_RECORD_NONE);
        }
    }
}

static bool
is_recorded(CfsClient *cfs, GPtrArray *runs, uint32_t vmid)
{
    const CfsRun *run = cfs_runs_find(runs, vmid);
    GuestProcess process;

    if (run == NULL || !guest_process(vmid, &process)) {
        return run != NULL;
    }
    if (run->is_void && run->mig_id == NULL) {
        return false; /* S57 */
    }
    g_autofree char *start_id = guest_process_start_id(process.pid);
    return run->mig_id != NULL
           || (strcmp(run->node, cfs_client_node(cfs)) == 0
               && strcmp(run->boot, cfs_client_boot(cfs)) == 0
               && g_strcmp0(run->start_id, start_id) == 0);
}

/* Sockets and taps of guests that were ended with their lease, and whose record is another node's
 * by now. Also the hook marker of a VM without a script, if the LRM has removed its record. */
static void
clear_traces(CfsClient *cfs, GHashTable *pid_files, GHashTable *local, GPtrArray *runs, bool *later)
{
    GHashTableIter iter;
    gpointer key;

    g_hash_table_iter_init(&iter, pid_files);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        GuestCall call = {
            .cfs = cfs, .vmid = GPOINTER_TO_UINT(key), .undo = &guest_effects, .say = say_log
        };
        const CfsRun *run = cfs_runs_find(runs, call.vmid);

        if (g_hash_table_contains(local, key)
            || (run != NULL
                && (run->mig_id != NULL || strcmp(run->node, cfs_client_node(cfs)) == 0))) {
            continue;
        }
        g_autoptr(Operation) lock = operation_try(call.vmid);
        if (lock != NULL && !guest_running(call.vmid) && gate_empty(call.vmid)) {
            g_auto(GuestRecord) record = { 0 };

            guest_remove_traces(&call);
            if (guest_record_read(cfs, call.vmid, &record, NULL)
                && record.kind != GUEST_RECORD_OURS) {
                guest_hook_end_run(&call, false);
            }
        } else {
            *later = true;
        }
    }
}

/* D5: for VMs that an older release has started or migrated. */
static void
adopt_claims(CfsClient *cfs, GPtrArray *runs)
{
    for (guint i = 0; i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];
        g_autoptr(GError) error = NULL;

        if (strcmp(run->node, cfs_client_node(cfs)) == 0 && run->mig_id == NULL
            && guest_running(run->vmid) && !guest_claims_adopt(cfs, run, &error)
            && error->code != Q_ERROR_CONFLICT) {
            q_warn("%s; retrying within a minute", error->message);
        }
    }
}

bool
guest_reconcile(CfsClient *cfs, bool *later, GError **error)
{
    g_autofree char *why = NULL;
    g_autoptr(GHashTable) local = NULL;
    g_autoptr(GPtrArray) runs = NULL;
    GHashTableIter iter;
    gpointer key;

    if (!cfs_quorate(cfs, &why)) {
        return true; /* what is on record may be out of date */
    }
    /* Processes first: who starts after this look has its record committed before its process. */
    g_autoptr(GHashTable) pid_files = find_pid_files();
    local = find_local(pid_files, error);
    runs = local != NULL ? cfs_runs(cfs, 0, error) : NULL;
    if (runs == NULL) {
        return false;
    }
    g_hash_table_iter_init(&iter, local);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        uint32_t vmid = GPOINTER_TO_UINT(key);
        g_autoptr(GError) failed = NULL;

        if (guest_is_frozen(vmid)) {
            continue; /* the LRM resumes or kills it (S56, S58) */
        }
        if (!is_recorded(cfs, runs, vmid)) {
            end_unrecorded(cfs, vmid, later, &failed);
        } else {
            /* It may have closed a disk, or have been started by a version that records none. */
            nfs_writes_record(vmid, &failed);
        }
        if (failed != NULL) {
            q_warn("VM %u: %s", vmid, failed->message);
        }
    }
    for (guint i = 0; i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];
        g_autoptr(GError) failed = NULL;

        if (strcmp(run->node, cfs_client_node(cfs)) != 0 || run->mig_id != NULL
            || guest_running(run->vmid)) {
            continue;
        }
        if (!g_hash_table_contains(local, GUINT_TO_POINTER(run->vmid))
            || guest_has_only_orphans(run->vmid)) {
            clear_leftover(cfs, run, later, &failed);
        } else {
            *later = true; /* a task is at work, and may die */
        }
        if (failed != NULL) {
            q_warn("cannot clear a run record: %s", failed->message);
        }
    }
    clear_traces(cfs, pid_files, local, runs, later);
    adopt_claims(cfs, runs);
    return true;
}
