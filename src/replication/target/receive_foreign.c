#include <string.h>
#include "replication/replica/points.h"
#include "replication/target/receive_priv.h"
#include "replication/replica/twins.h"
#include "storage/core/chain.h"

/*
 * Which snapshots of a replica are ours. Runs remove only their points, the VM's deleted snapshots,
 * and those that they have brought from the source. All others belong to a tool on this node, such
 * as sanoid. Where a stream would destroy one of these, or where a tool has pruned the base of the
 * stream, the volume comes as blocks and twins.
 */

static bool
is_deleted_by_vm(const Receiver *receiver, const StorageSnapshot *snapshot)
{
    return disk_history_find(receiver->context.history, DISK_EVENT_SNAPSHOT_DELETED, snapshot->name)
           != NULL;
}

static bool
has_arrived(const Volume *volume, const StorageSnapshot *snapshot)
{
    return g_ptr_array_find_with_equal_func(volume->arrived, snapshot->name, g_str_equal, NULL);
}

static bool
is_of_local_tool(const Receiver *receiver, const Volume *volume, const StorageSnapshot *snapshot)
{
    const StorageSnapshot *namesake = storage_snapshots_find(volume->on_source, snapshot->name);

    if (storage_is_point(snapshot->name) || snapshot->is_received || snapshot->twin != NULL
        || has_arrived(volume, snapshot) || is_deleted_by_vm(receiver, snapshot)) {
        return false;
    }
    return namesake == NULL || (namesake->is_foreign && !chain_has(volume->on_source, snapshot));
}

static bool
has_local_from(const Receiver *receiver, const Volume *volume, GPtrArray *ours, guint start)
{
    for (guint i = start; ours != NULL && i < ours->len; i++) {
        if (is_of_local_tool(receiver, volume, ours->pdata[i])) {
            return true;
        }
    }
    return false;
}

static GPtrArray *
list_snapshots(const Receiver *receiver, const Volume *volume)
{
    GPtrArray *ours = storage_snapshots_and_points(receiver->set, volume->volid, NULL);

    if (ours != NULL) {
        twins_assign(receiver->vmid, volume->volid, ours);
    }
    return ours;
}

/* ------------------------------------------------------------------ as streams, or as twins? */

static bool
stream_would_harm(const Receiver *receiver, const Volume *volume, GPtrArray *ours)
{
    int base = chain_base(volume->offered, ours);
    const char *name = base >= 0 ? ((StorageSnapshot *)volume->offered->pdata[base])->name : NULL;
    bool is_last = volume->attempt >= REPLICATION_LAST_ATTEMPT;
    guint start = 0;

    if (name != NULL && !is_last) {
        g_ptr_array_find(ours, storage_snapshots_find(ours, name), &start);
    }
    if (!has_local_from(receiver, volume, ours, start)) {
        return false;
    }
    StorageStageMode mode = storage_stage_mode(receiver->set, volume->volid, name);
    return mode == STORAGE_STAGE_REPLACES || (mode == STORAGE_STAGE_IN_PLACE && is_last);
}

/* Whether a tool has pruned the last run's point on either node, so that a stream would resend the
 * whole volume, or all changes since a snapshot of the VM. Only ZFS tools see our snapshots. */
static bool
stream_would_resend(const Receiver *receiver, const Volume *volume, GPtrArray *ours)
{
    const DiskEvent *rollback =
        disk_history_find(receiver->context.history, DISK_EVENT_ROLLBACK, NULL);
    g_autofree char *kind = points_kind(receiver->set, volume->volid, volume->path);
    int place = chain_base(volume->offered, ours);
    const StorageSnapshot *base = place >= 0 ? volume->offered->pdata[place] : NULL;

    if (!g_str_has_prefix(kind, "zfspool")
        || g_strcmp0(receiver->replica->source, receiver->source) != 0
        || (rollback != NULL && rollback->serial > receiver->replica->now.serial)) {
        return false;
    }
    return base == NULL || (!storage_is_point(base->name) && !base->is_foreign);
}

void
receive_keep_foreign(const Receiver *receiver, Volume *volume)
{
    GPtrArray *twins = volume->twins != NULL ? volume->twins : volume->spare_twins;
    bool has_choice =
        twins != NULL && volume->offered != NULL && volume->base == NULL && !volume->has_shrunk;
    g_autoptr(GPtrArray) ours = has_choice ? list_snapshots(receiver, volume) : NULL;
    int base = ours != NULL ? chain_twin_base(twins, ours) : -1;

    if (ours == NULL) {
        g_clear_pointer(&volume->spare_twins, g_ptr_array_unref);
    } else if (stream_would_harm(receiver, volume, ours)
               || stream_would_resend(receiver, volume, ours)) {
        volume->twins = twins;
        volume->spare_twins = NULL;
        volume->base = base >= 0 ? ((StorageSnapshot *)twins->pdata[base])->name : TWINS_NO_BASE;
    }
}

bool
receive_has_foreign(const Receiver *receiver, const Volume *volume)
{
    g_autofree char *token = NULL;
    g_autoptr(GPtrArray) ours =
        volume->first != NULL ? storage_first_snapshots(receiver->set, volume->volid, &token, NULL)
                              : list_snapshots(receiver, volume);

    return has_local_from(receiver, volume, ours, 0);
}

bool
receive_check_foreign(Receiver *receiver, const Volume *volume, GError **error)
{
    if (volume->mode != STORAGE_STAGE_REPLACES || volume->spare_twins == NULL
        || volume->attempt >= REPLICATION_LAST_ATTEMPT) {
        return true;
    }
    g_autoptr(GPtrArray) ours = list_snapshots(receiver, volume);
    for (guint i = 0; ours != NULL && i < ours->len; i++) {
        const StorageSnapshot *snapshot = ours->pdata[i];

        if (!chain_has(volume->had, snapshot) && is_of_local_tool(receiver, volume, snapshot)) {
            receiver->asks_repeat = true;
            return q_set_error(error, Q_ERROR_BUSY,
                               "the snapshot '%s' of the replica of '%s' was taken during the run",
                               snapshot->name, volume->volid);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ after the run */

/* A snapshot that the source has itself received may have been taken on this node. */
static bool
is_from_source(const Volume *volume, const StorageSnapshot *snapshot)
{
    const StorageSnapshot *namesake = storage_snapshots_find(volume->on_source, snapshot->name);

    return snapshot->is_received || has_arrived(volume, snapshot)
           || (volume->first != NULL && chain_has(volume->had, snapshot))
           || (chain_has(volume->on_source, snapshot) && !namesake->is_received);
}

static bool
is_obsolete(const Receiver *receiver, const Volume *volume, const StorageSnapshot *snapshot)
{
    bool is_wanted = has_arrived(volume, snapshot) || chain_has_twin(volume->on_source, snapshot);
    g_autofree char *job = storage_point_job(snapshot->name);

    if (volume->offered == NULL) { /* receive_end_resync() removes ours */
        return job == NULL && !is_wanted && snapshot->is_received && !snapshot->is_held;
    }
    if (job != NULL) {
        return strcmp(job, receiver->job) == 0
                   ? strcmp(snapshot->name, q_json_string(receiver->request, "point", "")) != 0
                   : !is_wanted;
    }
    /* A tool that holds one also expects to find it after its release. */
    return !is_wanted
           && (is_deleted_by_vm(receiver, snapshot) || snapshot->twin != NULL
               || (is_from_source(volume, snapshot) && !snapshot->is_held));
}

static void
prune_volume(const Receiver *receiver, const Volume *volume)
{
    g_autoptr(GPtrArray) ours = list_snapshots(receiver, volume);
    g_autoptr(GPtrArray) received = g_ptr_array_new();

    points_release(receiver->set, volume->volid, ours); /* of the time when the VM was here */
    for (guint i = 0; ours != NULL && i < ours->len; i++) {
        StorageSnapshot *snapshot = ours->pdata[i];
        bool is_gone = is_obsolete(receiver, volume, snapshot)
                       && points_remove(receiver->set, volume->volid, snapshot->name);

        if (!is_gone && !storage_is_point(snapshot->name) && is_from_source(volume, snapshot)) {
            g_ptr_array_add(received, snapshot);
        }
    }
    if (ours != NULL) {
        twins_set_received(receiver->vmid, volume->volid, received);
    }
    storage_stage_sweep(receiver->set, volume->volid);
}

void
receive_prune(Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->offered != NULL || (volume->on_source != NULL && volume->base != NULL)) {
            prune_volume(receiver, volume);
        }
    }
}
