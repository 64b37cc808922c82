#include "guest/operation/claim.h"
#include <string.h>
#include <unistd.h>
#include "base/hold_id.h"
#include "guest/config/sync.h"
#include "guest/config/volume_claims.h"
#include "guest/core/drive.h"
#include "guest/fault/disk_list.h"
#include "guest/operation/hold.h"
#include "guest/operation/stored.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/kill_mark.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/qemu/process.h"
#include "guest/qemu/writes.h"
#include "sys/wait.h"

/*
 * A guest's run record (S39, S40) taken by this node: before a QEMU of it may exist here, and
 * before anything else opens its disks for writing (S52).
 */

#define UNKNOWN_WAIT_MS 10000
#define UNKNOWN_POLL_MS 250
#define LEFT_WAIT_MS 3000
#define LEFT_POLL_MS 10
#define JOIN_TRIES 5
#define CGROUP_MAX_BYTES 65536

/* Any process in the guest's gate but this one; 0: there is none. */
static pid_t
find_other(uint32_t vmid)
{
    g_autoptr(GArray) pids = gate_pids(vmid);

    for (guint i = 0; i < pids->len; i++) {
        if (g_array_index(pids, pid_t, i) != getpid()) {
            return g_array_index(pids, pid_t, i);
        }
    }
    return 0;
}

/* What a task has left that was killed a moment ago is about to end with it. */
static pid_t
wait_for_others(uint32_t vmid)
{
    QWait wait = q_wait_begin(LEFT_WAIT_MS, LEFT_POLL_MS);
    pid_t left;

    do {
        left = find_other(vmid);
    } while (left != 0 && q_wait_pause(&wait, NULL));
    return left;
}

/* Needs no descriptor, so a shortage of them cannot hide a running VM. */
static bool
has_qemu(const GArray *pids)
{
    for (guint i = 0; i < pids->len; i++) {
        g_autofree char *link = g_strdup_printf("/proc/%d/exe", g_array_index(pids, pid_t, i));
        g_autofree char *program = g_file_read_link(link, NULL);

        if (program != NULL && strstr(program, "/qemu-system-") != NULL) {
            return true;
        }
    }
    return false;
}

bool
guest_has_only_orphans(uint32_t vmid)
{
    g_autoptr(GArray) pids = gate_pids(vmid);

    if (pids->len == 0 || has_qemu(pids) || guest_running(vmid) || guest_is_frozen(vmid)) {
        return false;
    }
    g_autoptr(GArray) of_tasks = gate_notes_task_pids(vmid);
    return of_tasks->len == 0;
}

bool
guest_end_orphans(const GuestCall *call, GError **error)
{
    g_auto(GuestRecord) record = { 0 };

    if (!guest_has_only_orphans(call->vmid)) {
        return true;
    }
    if (!guest_record_read(call->cfs, call->vmid, &record, error)) {
        return false;
    }
    if (record.kind != GUEST_RECORD_OURS || record.migrating) {
        return true;
    }
    guest_say(call, "VM %u has stopped: killing the processes that it has left", call->vmid);
    return gate_kill_guest(call->vmid, GUEST_PROOF_MS, error);
}

bool
guest_enter_gate(const GuestCall *call, bool beside, char **outside, GError **error)
{
    return guest_check_not_frozen(call->vmid, error) && (*outside = gate_here(error)) != NULL
           && gate_notes_begin_task(call->vmid, beside ? GATE_TASK_BESIDE : GATE_TASK_OWNS, error)
           && gate_enter(call->generation, call->vmid, error);
}

/* A record of this node and boot whose QEMU is gone (it crashed, or powered off) is ours to clear.
 */
bool
guest_settle_record(const GuestCall *call, GuestRecord *record, GError **error)
{
    if (!guest_record_read(call->cfs, call->vmid, record, error)) {
        return false;
    }
    if (record->migrating) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u is being migrated", call->vmid);
    }
    if (record->kind == GUEST_RECORD_OTHERS) {
        return q_set_error(
            error, Q_ERROR_CONFLICT,
            "VM %u may still run on node '%s': wait until it has stopped there, fence that node, "
            "or, if you know that it is off: qm recover %u --node-is-off %s",
            call->vmid, record->node, call->vmid, record->node);
    }
    if (record->kind != GUEST_RECORD_OURS) {
        return true;
    }
    pid_t left = wait_for_others(call->vmid);
    if (left != 0) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "VM %u: process %d of an earlier start is still running", call->vmid,
                           left);
    }
    if (!guest_record_remove(call->cfs, call->vmid, record->start_id, error)) {
        return false;
    }
    guest_record_clear(record);
    record->kind = GUEST_RECORD_NONE;
    return true;
}

/* After an unknown outcome only seeing our record is an answer; its absence proves nothing, the
 * update may still be under way (S14). */
static bool
was_committed_after_all(const GuestCall *call, const char *start_id)
{
    QWait wait = q_wait_begin(UNKNOWN_WAIT_MS, UNKNOWN_POLL_MS);

    do {
        g_auto(GuestRecord) record = { 0 };

        if (guest_record_read(call->cfs, call->vmid, &record, NULL)
            && g_strcmp0(record.start_id, start_id) == 0) {
            return true;
        }
    } while (q_wait_pause(&wait, NULL));
    return false;
}

bool
guest_check_disks(const GuestCall *call, GError **error)
{
    if (call->check_disks == NULL) {
        return q_set_error(error, Q_ERROR_INTERNAL,
                           "VM %u: an operation cannot check that its disks are the newest copy",
                           call->vmid);
    }
    return call->check_disks(call, error);
}

typedef struct {
    const GuestCall *call;
    const GuestFile *file;
    const char *text;
    GPtrArray *dropped;
    const GuestRecord *record;
    const char *start_id;
} NewRun;

static CfsTxn *
build_run_update(gconstpointer data, GError **error)
{
    const NewRun *run = data;
    const GuestCall *call = run->call;
    const char *node = cfs_client_node(call->cfs);
    g_autofree char *lease = g_strdup_printf("ha_agent_%s_lock", node);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    bool has_record = run->record->kind != GUEST_RECORD_NONE;

    if (call->begin_writes == NULL
        && !guest_sync_end_in(txn, call->cfs, call->vmid, GUEST_SYNC_STARTED, error)) {
        return NULL;
    }
    cfs_txn_if_version(txn, run->file->path, run->file->version);
    cfs_txn_if_mig(txn, call->vmid, NULL);
    cfs_txn_if_run(txn, call->vmid, has_record ? run->record->start_id : NULL);
    if (has_record) {
        cfs_txn_if_dead(txn, call->vmid);
    }
    if (guest_is_guarded(call)) {
        cfs_txn_if_lease(txn, lease, call->generation);
    }
    bool has_changed = strcmp(run->text, run->file->text) != 0;
    if (has_changed) {
        cfs_txn_write(txn, run->file->path, run->text);
    }
    if (run->dropped != NULL && run->dropped->len > 0
            ? !operation_amend(call->cfs, txn, call->vmid, run->text,
                               (OperationUpdate){ run->dropped }, NULL, error)
            : has_changed && !disk_list_amend(call->cfs, txn, call->vmid, run->text, error)) {
        return NULL;
    }
    cfs_txn_run(txn, call->vmid, node, cfs_client_boot(call->cfs), run->start_id, call->generation);
    return g_steal_pointer(&txn);
}

bool
guest_claim(const GuestCall *call, const GuestFile *file, const char *text, GPtrArray *dropped,
            const GuestRecord *record, const char *start_id, GError **error)
{
    NewRun run = { call, file, text, dropped, record, start_id };
    bool opens_disks = !(call->replaces_disks && q_is_hold_id(start_id));
    g_autoptr(GError) failed = NULL;

    if (guest_claims_commit_run(call, opens_disks ? guest_config_main(file->config) : NULL,
                                start_id, build_run_update, &run, &failed)
        || (g_error_matches(failed, Q_ERROR, Q_ERROR_UNKNOWN)
            && was_committed_after_all(call, start_id))) {
        if (!guest_is_guarded(call)) { /* a failover does it after the start */
            guest_record_note_down(call->cfs, call->vmid, record);
        }
        guest_end_request(call->vmid); /* until its QEMU is set up */
        return true;
    }
    return q_propagate_error(error, &failed);
}

/* ------------------------------------------------------------------ without a QEMU */

struct GuestHold {
    GuestCall call;
    char *start_id;
    char *outside; /* NULL: no gates on this machine */
};

/* S60: a helper such as qemu-img opens them, and may be killed before anything has seen that. */
static bool
record_volumes(const GuestCall *call, const GuestFile *file, GError **error)
{
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, NULL);

    for (guint i = 0; set != NULL && i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        g_autofree char *path = storage_path(set, image->volume, NULL, NULL, NULL, NULL);

        if (path != NULL && !nfs_writes_add_path(call->vmid, path, error)) {
            return false;
        }
    }
    return true;
}

GuestHold *
guest_hold_take(const GuestCall *call, GError **error)
{
    g_auto(GuestRecord) record = { 0 };
    g_autoptr(GuestHold) hold = g_new0(GuestHold, 1);
    g_autofree char *uuid = g_uuid_string_random();
    g_autofree char *start_id =
        g_strconcat(Q_HOLD_ID_PREFIX, uuid + strlen(Q_HOLD_ID_PREFIX), NULL);

    hold->call = *call;
    /* Not a start: no lease stands for it, so recovery waits until this node is known to be dead.
     */
    hold->call.generation = (CfsGeneration){ 0, 0 };
    if (guest_running(call->vmid)) {
        q_set_error(error, Q_ERROR_BUSY, "VM %u is running", call->vmid);
        return NULL;
    }
    if (!guest_end_orphans(call, error)
        || !guest_enter_gate(&hold->call, false, &hold->outside, error)) {
        return NULL;
    }
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    if (file == NULL || !guest_settle_record(&hold->call, &record, error)
        || (!call->replaces_disks && !guest_check_disks(&hold->call, error))
        || !guest_claim(&hold->call, file, file->text, NULL, &record, start_id, error)) {
        return NULL;
    }
    hold->start_id = g_steal_pointer(&start_id);
    if (call->begin_writes != NULL && !call->replaces_disks
        && !call->begin_writes(&hold->call, hold->start_id, error)) {
        return NULL;
    }
    return !nfs_writes_apply() || record_volumes(call, file, error) ? g_steal_pointer(&hold) : NULL;
}

/* The lease generation of the gate that the VM's QEMU is in; {0,0}: unguarded, or no gate. */
static CfsGeneration
gate_of_qemu(uint32_t vmid)
{
    CfsGeneration generation = GATE_UNGUARDED;
    GuestProcess process;

    if (!guest_process(vmid, &process)) {
        return generation;
    }
    g_autofree char *path = g_strdup_printf("/proc/%d/cgroup", process.pid);
    g_autofree char *text = q_file_read(path, CGROUP_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *parent = g_path_get_dirname(lines[i]); /* of "0::…/g-GEN/VMID" */
        g_autofree char *name = g_path_get_basename(parent);

        if (g_str_has_prefix(lines[i], "0::") && g_str_has_prefix(name, "g-")) {
            cfs_generation_parse(name + strlen("g-"), &generation);
        }
    }
    return generation;
}

/* The LRM may move the VM to another gate at any moment (S33). It moves every process that is in
 * QEMU's gate, so it is enough to have been there at the same time as QEMU. */
static bool
join_qemu(GuestHold *hold, GError **error)
{
    hold->call.generation = gate_of_qemu(hold->call.vmid);
    if (!guest_enter_gate(&hold->call, true, &hold->outside, error)) {
        return false;
    }
    for (int i = 0; hold->outside != NULL && i < JOIN_TRIES; i++) {
        CfsGeneration now = gate_of_qemu(hold->call.vmid), before = hold->call.generation;

        if (cfs_generation_compare(now, before) == 0) {
            return true;
        }
        hold->call.generation = now;
        if (!gate_enter(now, hold->call.vmid, error)) {
            return false;
        }
        gate_tidy(before, hold->call.vmid);
    }
    return hold->outside == NULL
           || q_set_error(error, Q_ERROR_BUSY, "the HA state of VM %u is changing: try again",
                          hold->call.vmid);
}

GuestHold *
guest_hold_beside(const GuestCall *call, GError **error)
{
    if (!guest_running(call->vmid)) {
        return guest_hold_take(call, error);
    }
    g_autoptr(GuestHold) hold = g_new0(GuestHold, 1);
    hold->call = *call;
    /* Enter first, then check (S41): a self-fence in between has killed QEMU, and the check fails.
     */
    return join_qemu(hold, error) && guest_check_recorded(call->cfs, call->vmid, error)
               ? g_steal_pointer(&hold)
               : NULL;
}

/* A helper that was killed after a timeout can still be inside a write. Call it outside the gate.
 */
static bool
wait_for_helpers(uint32_t vmid, GError **error)
{
    QWait wait = q_wait_begin(LEFT_WAIT_MS, LEFT_POLL_MS);

    for (;;) {
        g_autoptr(GArray) pids = gate_notes_task_pids(vmid);

        if (pids->len == 0) {
            return true;
        }
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_BUSY, "process %d has not exited",
                               g_array_index(pids, pid_t, 0));
        }
    }
}

void
guest_hold_free(GuestHold *hold)
{
    g_autoptr(GError) error = NULL;

    if (hold == NULL) {
        return;
    }
    if (hold->outside != NULL) {
        gate_leave(hold->outside, NULL);
    }
    /* A helper that was killed must not write to a volume that is freed or used next. */
    if (hold->start_id == NULL && !guest_writes_end_orphans(hold->call.vmid, &error)) {
        guest_say(&hold->call, "WARN: %s", error->message);
    }
    /* What stays is cleared by the node's own look at what is on record (S43). */
    if (hold->start_id != NULL
        && !(wait_for_helpers(hold->call.vmid, &error)
             && guest_record_remove(hold->call.cfs, hold->call.vmid, hold->start_id, &error))) {
        guest_say(&hold->call,
                  "WARN: cannot record that VM %u has stopped, retrying within a minute: %s",
                  hold->call.vmid, error->message);
    }
    if (hold->outside != NULL) {
        gate_notes_end_task(hold->call.vmid);
    }
    /* While its unguarded gate exists, pending writes do not make a lost lease reset this host. */
    if (hold->outside != NULL && error == NULL) {
        gate_tidy(hold->call.generation, hold->call.vmid);
    }
    g_free(hold->start_id);
    g_free(hold->outside);
    g_free(hold);
}
