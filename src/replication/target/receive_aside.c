#include <string.h>
#include "guest/config/file.h"
#include "replication/replica/damaged.h"
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_keep.h"
#include "replication/state/files.h"
#include "replication/replica/orphan.h"
#include "replication/replica/points.h"
#include "replication/target/receive_priv.h"
#include "replication/replica/twins.h"
#include "storage/core/chain.h"
#include "storage/volume/fork.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

/*
 * The target of a run sets volumes that it may not overwrite aside as diverged data, and begins the
 * new replica from them, so that only the differences are sent. For each volume:
 *
 * 1. The set's record gets a row, and the volume is renamed.
 * 2. The replica's record lists the old name as an incomplete volume of its own.
 * 3. That volume is created from the renamed one: as a fork (storage/volume/fork.h), or else as a
 * copy.
 *
 * The set is `unfinished` until the replica is complete. A run that finds such a set continues it,
 * so that a power cut neither splits the VM's disks over two sets nor causes a full transfer.
 */

enum { SIGN_MAX = 64 };

/* How the new replica of a volume begins. */
typedef enum {
    START_EMPTY,
    START_COPY,      /* of the content, or of the common snapshots */
    START_FORK_BASE, /* at the volume's aside_base */
    START_FORK_HEAD, /* at its present content, which the run compares with the source */
} Start;

typedef struct {
    Volume *volume;
    char *from; /* the ID that the diverged volume has before this run */
    Start start;
} Plan;

static void
plan_clear(gpointer plan)
{
    g_free(((Plan *)plan)->from);
}

/* ------------------------------------------------------------------ checks */

/* A shared folder that is defined as if each node had its own: what is there is the guest's disk
 * itself. */
static bool
check_is_another(const Receiver *receiver, const Volume *volume, GError **error)
{
    g_autofree char *path = replication_sign_path(volume->path);
    g_autofree char *found = q_file_read(path, SIGN_MAX, NULL, NULL);
    int length = (int)strcspn(volume->volid, ":");

    return found == NULL || g_strcmp0(found, receiver->begin.sign) != 0
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "storage '%.*s' is the same directory on both nodes, so nothing needs to "
                          "be copied: mark it with 'pvesm set %.*s --shared 1'",
                          length, volume->volid, length, volume->volid);
}

/* As a replica that Proxmox VE has left: it reads like a point that the source has too, and has no
 * snapshot of its own. */
static bool
has_nothing_of_its_own(const Receiver *receiver, const Volume *volume)
{
    g_autoptr(GPtrArray) chain =
        volume->offered != NULL ? storage_snapshots_and_points(receiver->set, volume->volid, NULL)
                                : NULL;
    int base = chain != NULL ? chain_base(volume->offered, chain) : -1;

    if (base < 0) {
        return false;
    }
    for (guint i = 0; i < chain->len; i++) {
        const StorageSnapshot *snapshot = chain->pdata[i];

        if (!storage_is_point(snapshot->name) && !chain_has(volume->offered, snapshot)) {
            return false;
        }
    }
    const StorageSnapshot *newest = chain->pdata[chain->len - 1];
    return storage_is_point(newest->name)
           && strcmp(newest->name, ((StorageSnapshot *)volume->offered->pdata[base])->name) == 0
           && storage_is_unwritten(receiver->set, volume->volid);
}

/* All or none: disks that are set aside must be a whole VM. */
static bool
can_adopt(const Receiver *receiver, const GPtrArray *volumes)
{
    for (guint i = 0; i < volumes->len; i++) {
        if (!has_nothing_of_its_own(receiver, volumes->pdata[i])) {
            return false;
        }
    }
    return volumes->len > 0;
}

static bool
adopt(Receiver *receiver, const GPtrArray *volids, GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        q_info("VM %u: '%s' is used as its replica", receiver->vmid, (char *)volids->pdata[i]);
        replica_add_partial(receiver->replica, volids->pdata[i]);
    }
    return replica_write(receiver->replica, error);
}

/* ------------------------------------------------------------------ an unfinished set */

/* Returns: (transfer full) (nullable): the ID of @volume in the set @name, if it has been renamed
 */
static char *
find_kept(const Receiver *receiver, const char *name, const Volume *volume, GError **error)
{
    g_autofree char *kept = diverged_kept(name, volume->volid);
    bool exists = false;

    return kept != NULL && replica_find(receiver->set, kept, &exists, error) && exists
               ? g_steal_pointer(&kept)
               : NULL;
}

/* @is_stale: (inout): the name of @volume has since been given to other data than this set's fork
 */
static bool
check_unfinished(Receiver *receiver, const char *name, const Volume *volume, bool *is_stale,
                 GError **error)
{
    Replica *replica = receiver->replica;
    g_autoptr(GError) cause = NULL;
    g_autofree char *kept = find_kept(receiver, name, volume, &cause);
    bool there = false;

    if (kept == NULL) {
        return cause == NULL || q_propagate_error(error, &cause);
    }
    if (!replica_find(receiver->set, volume->volid, &there, error)) {
        return false;
    }
    if (there) {
        *is_stale |= volume->known || replica->found || !receive_owns(receiver, volume);
    } else if (volume->known) {
        /* The record of the old copy has survived the rename, and must be given up again. */
        json_object_set_string_member(replica->faults, volume->volid, REPLICA_FAULT_FOREIGN);
    }
    return true;
}

static bool
resume_unfinished(Receiver *receiver, GError **error)
{
    int64_t vm_created_s = 0;
    g_autofree char *name = diverged_unfinished(receiver->vmid, &vm_created_s);
    bool is_stale = vm_created_s != receiver->context.created_s;

    for (guint i = 0; name != NULL && !is_stale && i < receiver->volumes->len; i++) {
        if (!check_unfinished(receiver, name, receiver->volumes->pdata[i], &is_stale, error)) {
            return false;
        }
    }
    if (name == NULL || is_stale) {
        return name == NULL || diverged_finish(receiver->set, name, error);
    }
    receiver->aside = g_steal_pointer(&name);
    receiver->aside_is_more = true; /* an earlier run's comparison is not known */
    return true;
}

/* ------------------------------------------------------------------ the plan */

/* Sets the aside_base of a volume that comes as snapshots. Only a fork can keep a twin. */
static bool
find_base(const Receiver *receiver, const Plan *plan, bool forks, GError **error)
{
    Volume *volume = plan->volume;
    g_autoptr(GPtrArray) ours = storage_snapshots_and_points(receiver->set, plan->from, error);

    if (ours == NULL) {
        return false;
    }
    twins_assign(receiver->vmid, volume->volid, ours);
    int base = chain_base(volume->offered, ours);
    const char *twin = forks ? receive_twin_base(volume, ours) : NULL;
    const char *common = base >= 0 ? ((StorageSnapshot *)volume->offered->pdata[base])->name : NULL;
    volume->aside_base = g_strdup(twin != NULL ? twin : common);
    return true;
}

static bool
choose_start(const Receiver *receiver, Plan *plan, GError **error)
{
    Volume *volume = plan->volume;
    g_autoptr(StorageVolume) found = storage_volume_stat(receiver->set, plan->from, error);
    bool forks = storage_can_fork(receiver->set, volume->volid);

    if (found == NULL || (volume->offered != NULL && !find_base(receiver, plan, forks, error))) {
        return false;
    }
    if (volume->aside_base != NULL) {
        plan->start = forks ? START_FORK_BASE : START_COPY;
    } else if (damaged_is_image(receiver->set, plan->from, NULL)) {
        plan->start = START_EMPTY;
    } else if (forks) {
        plan->start = START_FORK_HEAD;
    } else {
        bool is_useful = volume->offered == NULL && found->size_bytes <= volume->size;

        plan->start = is_useful ? START_COPY : START_EMPTY;
    }
    return true;
}

static bool
prefers_stream(const Receiver *receiver, const Plan *plan)
{
    return plan->start == START_FORK_HEAD && plan->volume->offered != NULL
           && !receive_can_begin_twins(receiver, plan->volume);
}

/* Without a common snapshot or twins, only a full stream brings the VM's snapshots. It is used if
 * it fits. */
static bool
check_room(const Receiver *receiver, GArray *plans, GError **error)
{
    g_autoptr(GPtrArray) needed = g_ptr_array_new(), wanted = g_ptr_array_new();

    for (guint i = 0; i < plans->len; i++) {
        Plan *plan = &g_array_index(plans, Plan, i);
        bool needs_room = plan->start == START_EMPTY || plan->start == START_COPY;

        if (needs_room) {
            g_ptr_array_add(needed, plan->from);
        }
        if (needs_room || prefers_stream(receiver, plan)) {
            g_ptr_array_add(wanted, plan->from);
        }
    }
    if (wanted->len == needed->len || !diverged_check_room(receiver->set, wanted, NULL)) {
        return diverged_check_room(receiver->set, needed, error);
    }
    for (guint i = 0; i < plans->len; i++) {
        Plan *plan = &g_array_index(plans, Plan, i);

        plan->start = prefers_stream(receiver, plan) ? START_EMPTY : plan->start;
    }
    return true;
}

/* Adds a plan if @volume has to be set aside, or has been and still has no successor. A fork that
 * exists may not be complete yet. */
static bool
plan_volume(const Receiver *receiver, Volume *volume, GArray *plans, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *kept = receiver->aside != NULL && !volume->known
                                ? find_kept(receiver, receiver->aside, volume, &cause)
                                : NULL;
    bool there = false;

    if (cause != NULL) {
        return q_propagate_error(error, &cause);
    }
    if (((kept != NULL || !receive_owns(receiver, volume))
         && !replica_find(receiver->set, volume->volid, &there, error))
        || ((there || receiver->replica->found) && !check_is_another(receiver, volume, error))) {
        return false;
    }
    if (kept != NULL && there) {
        return storage_fork_reclaim(receiver->set, volume->volid, error);
    }
    if (kept == NULL && !there) {
        return true;
    }
    Plan plan = { volume, kept != NULL ? g_steal_pointer(&kept) : g_strdup(volume->volid) };
    g_array_append_val(plans, plan);
    return true;
}

/* ------------------------------------------------------------------ carrying it out */

/* An image brings the snapshots inside it along, also those that the guest has lost or deleted
 * since it left. What was set aside keeps them. */
static void
remove_unknown_snapshots(const Receiver *receiver, const Volume *volume)
{
    g_autoptr(GuestFile) file =
        guest_file_read(receiver->cfs, receiver->source, receiver->vmid, NULL);

    if (file != NULL) {
        points_remove_unknown(receiver->set, file->config, volume->volid);
    }
}

static bool
start_replica(const Receiver *receiver, const Plan *plan, const char *kept, GError **error)
{
    Volume *volume = plan->volume;
    StorageSet *set = receiver->set;

    if (plan->start == START_EMPTY) {
        return true;
    }
    if (volume->aside_base != NULL) {
        receive_note_aside_changes(receiver, volume, kept);
        return plan->start == START_COPY
                   ? diverged_pass_on(set, receiver->aside, volume->volid, volume->offered, error)
                   : storage_fork(set, receiver->cfs, kept, volume->aside_base, volume->volid,
                                  error);
    }
    if (volume->offered != NULL && !receive_can_begin_twins(receiver, volume)) {
        volume->declined = "it has no space for a full new replica beside its diverged data";
        g_clear_pointer(&volume->offered, g_ptr_array_unref);
    }
    if (!(plan->start == START_COPY
              ? diverged_go_on(set, receiver->cfs, receiver->aside, volume->volid, error)
              : storage_fork(set, receiver->cfs, kept, NULL, volume->volid, error))) {
        return false;
    }
    remove_unknown_snapshots(receiver, volume);
    return true;
}

/* Whether @volid has snapshots of the VM that the source does not send. */
static bool
has_own_snapshots(const Receiver *receiver, const Volume *volume, const char *volid)
{
    g_autoptr(GPtrArray) snapshots = storage_snapshots(receiver->set, volid, NULL);

    for (guint i = 0; snapshots != NULL && i < snapshots->len; i++) {
        if (volume->offered == NULL || !chain_has(volume->offered, snapshots->pdata[i])) {
            return true;
        }
    }
    return snapshots == NULL;
}

static bool
set_volume_aside(Receiver *receiver, const Plan *plan, GError **error)
{
    Volume *volume = plan->volume;
    StorageSet *set = receiver->set;
    g_autoptr(StorageVolume) found = storage_volume_stat(set, plan->from, error);
    bool is_renamed = strcmp(plan->from, volume->volid) != 0;

    if (found == NULL) {
        return false;
    }
    /* LVM-thin's snapshots belong to the name, so they are looked for before the rename. */
    receiver->aside_is_more |=
        found->size_bytes > volume->size
        || (plan->start != START_FORK_BASE && has_own_snapshots(receiver, volume, plan->from));
    if (!(is_renamed ? found->reserved_bytes == 0 || storage_unreserve(set, plan->from, error)
                     : diverged_keep(set, receiver->cfs, receiver->aside, volume->volid, error))) {
        return false;
    }
    /* On record at once: what is there from now on is ours, and not set aside a second time. */
    replica_add_partial(receiver->replica, volume->volid);
    g_autofree char *kept = diverged_kept(receiver->aside, volume->volid);
    if (!replica_write(receiver->replica, error) || !start_replica(receiver, plan, kept, error)) {
        return false;
    }
    receiver->aside_is_more |=
        plan->start == START_FORK_BASE && has_own_snapshots(receiver, volume, kept);
    volume->aside_has_stream = volume->offered != NULL;
    return true;
}

static bool
begin_set(Receiver *receiver, GError **error)
{
    if (receiver->aside != NULL) {
        return true;
    }
    receiver->aside = diverged_name(receiver->vmid, q_clock_wall_s());
    return diverged_begin(receiver->aside, receiver->aside_position, receiver->aside_time_s,
                          receiver->context.created_s, error);
}

/* A refused rename would leave a set without its volume. */
static bool
check_unused(const Receiver *receiver, const Plan *plan, GError **error)
{
    g_autoptr(GError) cause = NULL;

    return storage_check_unused(receiver->set, plan->from, &cause) || cause->code != Q_ERROR_BUSY
           || q_wrap_error(
               error, cause, Q_ERROR_BUSY,
               "node '%s' has a disk of VM %u that is not its replica, and cannot set it "
               "aside: %s; make those clones independent with 'qm disk move', or "
               "migrate them away",
               cfs_client_node(receiver->cfs), receiver->vmid, cause->message);
}

/* @unsent: (nullable): disks that the VM has moved, replaced or removed since the copies diverged
 */
static bool
set_all_aside(Receiver *receiver, GArray *plans, GPtrArray *unsent, GError **error)
{
    for (guint i = 0; i < plans->len; i++) {
        Plan *plan = &g_array_index(plans, Plan, i);

        if (!check_unused(receiver, plan, error) || !choose_start(receiver, plan, error)) {
            return false;
        }
    }
    if (!check_room(receiver, plans, error) || !begin_set(receiver, error)
        || (unsent != NULL
            && !orphan_set_aside(receiver->cfs, receiver->set, receiver->aside, unsent,
                                 &receiver->aside_is_more, error))) {
        return false;
    }
    for (guint i = 0; i < plans->len; i++) {
        if (!set_volume_aside(receiver, &g_array_index(plans, Plan, i), error)) {
            return false;
        }
    }
    if (plans->len > 0 || receiver->aside_is_more) {
        return true;
    }
    g_autofree char *empty = g_steal_pointer(&receiver->aside);
    return diverged_finish(receiver->set, empty, error);
}

/* All are looked at before any is touched. */
bool
receive_set_aside(Receiver *receiver, GError **error)
{
    g_autoptr(GArray) plans = g_array_new(FALSE, FALSE, sizeof(Plan));
    g_autoptr(GPtrArray) found = g_ptr_array_new(), volids = g_ptr_array_new();

    g_array_set_clear_func(plans, plan_clear);
    if (!resume_unfinished(receiver, error)) {
        return false;
    }
    g_autoptr(GPtrArray) unsent = receive_weigh_copy(receiver);
    for (guint i = 0; i < receiver->volumes->len; i++) {
        if (!plan_volume(receiver, receiver->volumes->pdata[i], plans, error)) {
            return false;
        }
    }
    for (guint i = 0; i < plans->len; i++) {
        Volume *volume = g_array_index(plans, Plan, i).volume;

        g_ptr_array_add(found, volume);
        g_ptr_array_add(volids, volume->volid);
    }
    bool has_unsent = unsent != NULL && unsent->len > 0;
    if (!has_unsent && receiver->aside == NULL && can_adopt(receiver, found)) {
        return adopt(receiver, volids, error);
    }
    return (plans->len == 0 && !has_unsent) || set_all_aside(receiver, plans, unsent, error);
}
