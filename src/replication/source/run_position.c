#include "guest/config/branches.h"
#include "guest/operation/operation.h"
#include "guest/config/record.h"
#include "guest/config/sync.h"
#include "replication/replica/own_check.h"
#include "replication/source/run_priv.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"

/* The position of the source during a run, and the one that its replica gets (G1). */

static bool
take_steps(Run *run, OwnCopy *own, const GuestRecord *record, bool only_check, GError **error)
{
    uint32_t vmid = run->job->vmid;

    /* An older release has recorded neither a position nor an approval. */
    own->disks.is_replica = own->disks.is_replica && own->disks.position.branch != 0;
    SourceStep step =
        newest_source_step(own->history, &own->disks, run->disks == RUN_DISKS_WRITTEN);
    /* The target of a migration must pass the check of a start, as these disks have. The
     * administrator's consent makes them the head too. */
    if ((run_migrates(run) || own->record->accepted)
        && !data_is_current(own->history, own->disks.position)) {
        step = SOURCE_BRANCH;
    }
    if (step == SOURCE_REFUSE || (step != SOURCE_READY && record->kind == GUEST_RECORD_OTHERS)) {
        /* After a recovery, the start may be a moment away. */
        if (g_strcmp0(own->history->approved_node, own->disks.node) == 0) {
            run_note_failure(run, RUN_FAILURE_OVERTAKEN);
        }
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the disks of VM %u on this node lack later writes; to use them as they "
                           "are, start the VM, or run: pvesr accept-copy %u",
                           vmid, vmid);
    }
    if (only_check) {
        return true;
    }
    if (step == SOURCE_BRANCH) {
        if (!own_copy_branch(own, record->start_id, false, error)) {
            return false;
        }
        step = newest_source_step(own->history, &own->disks, run->disks == RUN_DISKS_WRITTEN);
    }
    return step != SOURCE_FINISH
           || own_copy_store(own, data_position_final(own->disks.position.branch), error);
}

/* A stopped VM's disks become the head only once a target has accepted them. */
static bool
read_position(Run *run, bool accepted, GError **error)
{
    CfsClient *cfs = run->run->cfs;
    uint32_t vmid = run->job->vmid;
    g_autoptr(PublishedCopies) published =
        accepted || guest_running(vmid) ? NULL : published_copies_read(cfs);
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, error) : NULL;
    g_auto(GuestRecord) record = { 0 };

    if (own == NULL || !guest_record_read(cfs, vmid, &record, error)) {
        return false;
    }
    OwnUse use = run_migrates(run) ? own_use_of_task(cfs, vmid) : OWN_USE_RUN;
    if (published != NULL && !own_copy_check(own, published, use, error)) {
        return false;
    }
    if (own->disks.lost && run->run->mode != REPLICATION_MODE_MIGRATE_AND_FREE) {
        return q_set_error(error, Q_ERROR_CONFLICT, "cannot replicate VM %u: %s", vmid, own->fault);
    }
    /* A record without a process is left by a crash, or belongs to a start that may still fail. */
    bool is_written =
        guest_running(vmid)
        || (record.kind == GUEST_RECORD_OURS && own->disks.position.extent == DATA_WRITER
            && newest_is_writer(own->history, &own->disks));
    run->disks = is_written ? RUN_DISKS_WRITTEN : RUN_DISKS_IDLE;
    if (!take_steps(run, own, &record, !accepted && !is_written, error)) {
        return false;
    }
    run->position = own->disks.position;
    return true;
}

/* For a replica without a position: the generations that these disks are known to include. */
static void
put_ancestors(const Run *run, JsonObject *request)
{
    g_autoptr(GPtrArray) replicas = replica_list(run->job->vmid);
    g_autoptr(DataHistory) history = guest_branches_read(run->run->cfs, run->job->vmid, NULL, NULL);

    /* A8: what this node has sent or received says nothing about the disks that replaced those. */
    if (history == NULL || data_history_restart(history) != 0) {
        return;
    }
    q_json_set_optional(request, "last-sent", run->state.generation);
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        q_json_set_optional(request, "last-received", replica->now.id);
        q_json_set_optional(request, "received-from", replica->source);
        json_object_set_int_member(request, "received-at", replica->now.time_s);
    }
}

void
run_put_position(DataPosition position, JsonObject *request)
{
    g_autofree char *text = data_position_text(position);

    json_object_set_string_member(request, "position", text);
}

bool
run_offer_position(Run *run, JsonObject *request, GError **error)
{
    if (!own_disks_are_tracked(run->run->cfs, run->job->vmid)) {
        run->disks = RUN_DISKS_UNTRACKED;
        return true;
    }
    operation_wait_for_start(run->job->vmid, QMP_CONNECT_MS);
    if (!read_position(run, false, error)) {
        return false;
    }
    run_put_position(run->position, request);
    put_ancestors(run, request);
    json_object_set_boolean_member(request, "running", guest_running(run->job->vmid));
    return true;
}

bool
run_prepare_position(Run *run, GError **error)
{
    run->is_mirrored =
        run->run->mode != REPLICATION_MODE_SESSION && guest_sync_is_mirrored(run->job->vmid);
    return run->disks != RUN_DISKS_IDLE || read_position(run, true, error);
}

bool
run_advance_position(Run *run, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (run->disks != RUN_DISKS_WRITTEN
        || own_disks_advance(run->run->cfs, run->job->vmid, run->position.branch, run->is_mirrored,
                             &run->position, &cause)) {
        return true;
    }
    if (g_error_matches(cause, Q_ERROR, Q_ERROR_CONFLICT)) {
        run_note_failure(run, RUN_FAILURE_OVERTAKEN);
    }
    return q_propagate_error(error, &cause);
}

bool
run_confirm_position(Run *run, GError **error)
{
    if (run->disks != RUN_DISKS_IDLE) {
        return true;
    }
    DataPosition now = own_disks_position(run->run->cfs, run->job->vmid);
    if (data_position_order(now, run->position) == 0) {
        return true;
    }
    run_note_failure(run, RUN_FAILURE_OVERTAKEN);
    return q_set_error(error, Q_ERROR_CONFLICT, "the disks of VM %u were changed during the run",
                       run->job->vmid);
}

typedef struct {
    const char *migration;
    DataPosition parent, position;
} Reservation;

static bool
reserve(DataHistory *history, CfsTxn *txn, gpointer data, GError **error)
{
    Reservation *reservation = data;

    reservation->position = data_history_reserve(history, reservation->parent,
                                                 reservation->migration, q_clock_wall_ms());
    return true;
}

bool
run_follow_position(Run *run, GError **error)
{
    if (!run_advance_position(run, error)) {
        return false;
    }
    if (run->disks == RUN_DISKS_WRITTEN) {
        run->position.extent = DATA_MIRROR;
    }
    return true;
}

bool
replication_reserve_position(CfsClient *cfs, uint32_t vmid, DataPosition *position, GError **error)
{
    g_autoptr(GPtrArray) migs = cfs_migs(cfs, vmid, NULL, error);

    if (migs == NULL || migs->len == 0) {
        return migs != NULL && q_set_error(error, Q_ERROR_CONFLICT, "the migration was aborted");
    }
    Reservation reservation = { ((CfsMig *)migs->pdata[0])->id, *position };
    if (!guest_branches_update(cfs, vmid, reserve, &reservation, error)) {
        return false;
    }
    *position = reservation.position;
    return true;
}

void
run_describe_source(const Run *run, JsonObject *request)
{
    CfsClient *cfs = run->run->cfs;
    uint32_t vmid = run->job->vmid;

    if (!own_disks_are_tracked(cfs, vmid)) {
        return;
    }
    run_put_position(own_disks_position(cfs, vmid), request);
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) volids =
        set != NULL ? replication_volumes(set, run->file->config, vmid, true, NULL) : NULL;
    JsonArray *absent = json_array_new();
    for (guint i = 0; volids != NULL && i < volids->len; i++) {
        g_autoptr(StorageVolume) volume = storage_volume_stat(set, volids->pdata[i], NULL);

        if (volume == NULL) {
            json_array_add_string_element(absent, volids->pdata[i]);
        }
    }
    json_object_set_array_member(request, "absent", absent);
}
