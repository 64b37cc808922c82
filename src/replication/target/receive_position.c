#include <string.h>
#include "guest/config/branches.h"
#include "guest/core/snapshot.h"
#include "guest/disk/snapshot.h"
#include "replication/replica/diverged.h"
#include "replication/state/files.h"
#include "replication/replica/inspect.h"
#include "replication/replica/labels.h"
#include "replication/replica/orphan.h"
#include "replication/replica/own_disks.h"
#include "replication/target/receive_priv.h"
#include "replication/replica/twins.h"
#include "replication/state/verify_record.h"
#include "storage/core/chain.h"
#include "storage/core/volume_id.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/log.h"

/* G4 on the target of a run: the copy that is there is overwritten, set aside, or stops the job. */

enum { HISTORY_WAIT_MS = 2000, POLL_MS = 10 };

static bool
has_position(const Receiver *receiver)
{
    return receiver->begin.position != NULL;
}

static DataPosition
source_position(const Receiver *receiver)
{
    return data_position_parse(receiver->begin.position);
}

/* The source may have committed a branch that is not visible on this node yet. */
static bool
read_history(Receiver *receiver, GError **error)
{
    int64_t end_ms = q_clock_mono_ms() + HISTORY_WAIT_MS;

    for (;;) {
        data_history_free(receiver->history);
        receiver->history = guest_branches_read(receiver->cfs, receiver->vmid, NULL, error);
        if (receiver->history == NULL || q_clock_mono_ms() > end_ms
            || data_history_head(receiver->history) >= source_position(receiver).branch) {
            return receiver->history != NULL;
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

/* Only a VM that has never been replicated comes without a position. */
static bool
check_has_position(const Receiver *receiver, GError **error)
{
    return has_position(receiver) || receiver->history->branches->len == 0
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "node '%s' has not reported how recent its disks of VM %u are; "
                          "check its release with 'pvecm status'",
                          receiver->source, receiver->vmid);
}

static GPtrArray *
sent_volumes(const Receiver *receiver)
{
    JsonArray *rows = receiver->begin.volumes;
    GPtrArray *volids = g_ptr_array_new();

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        g_ptr_array_add(volids, (char *)q_json_string(row, "volid", ""));
    }
    return volids;
}

static bool
check_not_newer(Receiver *receiver, Replica *replica, GError **error)
{
    g_autofree char *before = replica_text(replica);
    g_autoptr(GPtrArray) sent = sent_volumes(receiver);

    if (!copy_labels_check(replica, receiver->set, sent, error)) {
        return false;
    }
    g_autofree char *after = replica_text(replica);
    if (strcmp(before, after) != 0 && !replica_write(replica, error)) {
        return false;
    }
    if (replica->state != REPLICA_IDLE
        || newest_target_action(receiver->history, replica->now.position, false,
                                source_position(receiver))
               != TARGET_REFUSE) {
        return true;
    }
    return q_set_error(
        error, Q_ERROR_CONFLICT,
        "the copy of VM %u on node '%s' is newer than its disks on node '%s', and is "
        "kept: see 'pvesr copies %u'",
        receiver->vmid, cfs_client_node(receiver->cfs), receiver->source, receiver->vmid);
}

bool
receive_check_position(Receiver *receiver, GError **error)
{
    if (!read_history(receiver, error) || !check_has_position(receiver, error)
        || !inspection_record_found(receiver->cfs, receiver->source, receiver->vmid, receiver->job,
                                    error)) {
        return false;
    }
    g_autoptr(GPtrArray) replicas = replica_list(receiver->vmid);
    for (guint i = 0; i < replicas->len; i++) {
        if (replica_origin(replicas->pdata[i], &receiver->context) == REPLICA_OF_THIS_VM
            && !check_not_newer(receiver, replicas->pdata[i], error)) {
            return false;
        }
    }
    own_record_forget(receiver->vmid);
    return true;
}

/* ------------------------------------------------------------------ overwrite, or set aside */

/* The position does not cover what only the VM's own disks have: snapshots inside an image, and
 * volumes that were not replicated and whose names have been reused. */
static bool
has_more_than_position(const Receiver *receiver, const Volume *volume)
{
    g_autoptr(StorageVolume) found = storage_volume_stat(receiver->set, volume->volid, NULL);

    if (found == NULL) {
        return false;
    }
    if (!volume->known || found->size_bytes > volume->size) {
        return true;
    }
    if (volume->offered != NULL || volume->twins != NULL) {
        return false;
    }
    g_autoptr(GPtrArray) snapshots = storage_snapshots(receiver->set, volume->volid, NULL);
    return snapshots == NULL || snapshots->len > 0;
}

static bool
is_of_local_tool(const StorageSnapshot *snapshot, GPtrArray *offered)
{
    return !storage_is_point(snapshot->name) && snapshot->twin == NULL
           && !chain_has_twin(offered, snapshot);
}

/* `zfs rollback -r` leaves the source's label as it is, but destroys the snapshot of the last run.
 * So does a tool that prunes, which is certain only if the VM has had the disk open since. */
static bool
source_was_rolled_back(const Receiver *receiver, const Volume *volume)
{
    const DiskEvent *rollback =
        disk_history_find(receiver->context.history, DISK_EVENT_ROLLBACK, NULL);
    GPtrArray *offered = volume->twins != NULL ? volume->twins : volume->offered;
    bool has_stayed_open =
        q_json_bool(receiver->request, "running", false)
        && source_position(receiver).branch == receiver->replica->now.position.branch;

    if (offered == NULL || has_stayed_open
        || strcmp(receiver->replica->source, receiver->source) != 0
        || (rollback != NULL && rollback->serial > receiver->replica->now.serial)) {
        return false;
    }
    g_autoptr(GPtrArray) chain =
        twins_chain(receiver->set, receiver->vmid, volume->volid, NULL, NULL);
    if (chain == NULL || chain_twin_base(offered, chain) < 0) {
        return false;
    }
    guint place = chain->len - 1;
    while (place > 0 && is_of_local_tool(chain->pdata[place], offered)) {
        place--;
    }
    const StorageSnapshot *last = chain->pdata[place];
    g_autofree char *job = storage_point_job(last->name);
    bool is_confirmed = volume->twins == NULL || last->twin != NULL;
    return g_strcmp0(job, receiver->job) == 0 && is_confirmed && !chain_has_twin(offered, last);
}

/* The VM may continue from a copy that differs from another one, and this copy may be intact. A
 * job's own disputed replica is kept by receive_keep_for_repair(). */
static bool
new_source_is_damaged(const Receiver *receiver)
{
    g_autoptr(GPtrArray) jobs = g_strcmp0(receiver->replica->source, receiver->source) != 0
                                    ? replication_read_jobs(receiver->cfs, NULL)
                                    : NULL;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        ReplicationJob earlier = { .id = job->id, .target = (char *)receiver->source };
        g_autoptr(Verification) record =
            job->vmid == receiver->vmid ? verify_record_read(receiver->cfs, &earlier, NULL) : NULL;
        g_autoptr(Verification) other = record != NULL && strcmp(job->id, receiver->job) != 0
                                            ? verify_record_read(receiver->cfs, job, NULL)
                                            : NULL;

        if ((record != NULL && (record->is_lost || verification_needs_repair(record)))
            || (other != NULL && other->disputed)) {
            return true;
        }
    }
    return false;
}

static const char *
volume_doubt(const Receiver *receiver, const Volume *volume, bool extras)
{
    const Replica *replica = receiver->replica;
    ReplicaImage image = replica_image_now(replica, volume->volid, volume->path);
    const char *fault = q_json_string(replica->faults, volume->volid, "");

    if (volume->known && (image == REPLICA_IMAGE_OLDER || image == REPLICA_IMAGE_CHANGED)) {
        return "an image has another size or modification time than was recorded";
    }
    if (volume->known && strcmp(fault, REPLICA_FAULT_FOREIGN) == 0) {
        return "a volume was replaced or modified";
    }
    if (volume->known && source_was_rolled_back(receiver, volume)) {
        return "the source lacks the snapshot of the last run, and may have been rolled back";
    }
    return replica->found && (extras || !volume->known) && has_more_than_position(receiver, volume)
               ? "it has volumes, blocks or snapshots that are not replicated"
               : NULL;
}

/* @extras: a greater size, snapshots and a damaged source count too, although they leave the
 * position true
 * Returns: (nullable): why the position does not tell all about the copy */
static const char *
find_doubt(const Receiver *receiver, bool extras)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const char *doubt = volume_doubt(receiver, receiver->volumes->pdata[i], extras);

        if (doubt != NULL) {
            return doubt;
        }
    }
    return extras && new_source_is_damaged(receiver) ? "the source may be damaged" : NULL;
}

/* G3, where an older release has left one side without a position. Only times of the same node's
 * clock are compared. */
static bool
is_known_ancestor(const Receiver *receiver)
{
    const Replica *replica = receiver->replica;

    if (replica->now.id == NULL) {
        return false;
    }
    if (strcmp(replica->now.id, receiver->begin.last_sent) == 0
        || strcmp(replica->now.id, receiver->begin.last_received) == 0) {
        return replica->session == NULL || strcmp(replica->source, receiver->source) == 0;
    }
    const char *from = receiver->begin.received_from;
    return replica->now.position.branch == 0 && replica->session == NULL
           && (strcmp(from, replica->source) == 0
               || strcmp(from, cfs_client_node(receiver->cfs)) == 0)
           && replica->now.time_s <= receiver->begin.received_at_s;
}

static bool
may_overwrite(const Receiver *receiver, bool doubtful)
{
    DataPosition target = receiver->replica->now.position, source = source_position(receiver);

    if (!has_position(receiver)) {
        return !receiver->replica->found;
    }
    return newest_target_action(receiver->history, target, doubtful, source) == TARGET_OVERWRITE
           || (!doubtful && data_compare(receiver->history, target, source) == DATA_UNKNOWN
               && is_known_ancestor(receiver));
}

bool
receive_may_overwrite(const Receiver *receiver)
{
    return receiver->replica->state == REPLICA_IDLE
           && may_overwrite(receiver, find_doubt(receiver, true) != NULL);
}

/* Adds the memory of unfinished and deleted snapshots. A run frees it unless the VM names it. */
static void
add_deleted_memory(const Receiver *receiver, const GPtrArray *from, GPtrArray *volids)
{
    const Replica *replica = receiver->replica;
    g_autofree char *prefix = g_strdup_printf("vm-%u-state-", receiver->vmid);
    g_autoptr(GuestFile) file =
        guest_file_read(receiver->cfs, receiver->source, receiver->vmid, NULL);
    const char *unfinished = file != NULL ? guest_snapshot_partial(file->config) : NULL;

    for (guint i = 0; i < from->len; i++) {
        const char *volid = from->pdata[i], *name = volume_own_name(volid);

        if (!g_str_has_prefix(name, prefix)) {
            continue;
        }
        name += strlen(prefix);
        g_autofree char *snapshot = g_strndup(name, strcspn(name, "."));
        if (g_strcmp0(snapshot, unfinished) == 0
            || replica_has_stale_snapshot(replica, &receiver->context, snapshot)) {
            g_ptr_array_add(volids, g_strdup(volid));
        }
    }
}

/* @doubt: (nullable) */
static void
log_not_overwritten(const Receiver *receiver, const char *doubt)
{
    g_autofree char *ours = data_position_text(receiver->replica->now.position);

    q_notice("VM %u: its copy on this node is not overwritten: %s; its position is '%s', and that "
             "of node '%s' is '%s'",
             receiver->vmid, doubt != NULL ? doubt : "it may have writes that the source lacks",
             ours, receiver->source, has_position(receiver) ? receiver->begin.position : "");
}

GPtrArray *
receive_weigh_copy(Receiver *receiver)
{
    Replica *replica = receiver->replica;
    g_autoptr(GPtrArray) volids = orphan_volumes(replica);

    if (replica->state != REPLICA_IDLE) {
        return NULL;
    }
    const char *doubt = find_doubt(receiver, true);
    bool doubtful = doubt != NULL, overwrites = may_overwrite(receiver, doubtful);
    bool keeps_position = !doubtful || find_doubt(receiver, false) == NULL;
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];
        guint index = 0;

        volume->known = volume->known && overwrites;
        if (overwrites) {
            g_ptr_array_add(volids, g_strdup(volume->volid));
        } else if (g_ptr_array_find_with_equal_func(volids, volume->volid, g_str_equal, &index)) {
            g_ptr_array_remove_index(volids, index);
        }
    }
    if (overwrites) {
        if (replica->found) {
            add_deleted_memory(receiver, replica->now.volumes, volids);
            add_deleted_memory(receiver, replica->partial, volids);
            replica_keep_only(replica, volids);
        }
        return NULL;
    }
    log_not_overwritten(receiver, doubt);
    receiver->aside_position = keeps_position ? replica->now.position : (DataPosition){ 0 };
    receiver->aside_time_s = replica->now.time_s;
    receiver->aside_has_diverged =
        !doubtful && replica->found
        && data_compare(receiver->history, replica->now.position, source_position(receiver))
               == DATA_DIVERGED;
    replica_yield(replica);
    return g_steal_pointer(&volids);
}

bool
receive_owns(const Receiver *receiver, const Volume *volume)
{
    const Replica *replica = receiver->replica;
    g_auto(CopyLabel) label = { 0 };

    if (volume->known || !replica_is_partial(replica, volume->volid)) {
        return volume->known;
    }
    if (!has_position(receiver)) {
        return true;
    }
    /* A file system that was mounted late may have put a whole disk in the place of a part. */
    return copy_label_read(receiver->set, receiver->vmid, volume->volid, &label, NULL)
           && !label.damaged
           && (label.position.branch == 0
               || (copy_label_is_listed(replica, volume->volid)
                   && copy_label_is_expected(replica, volume->volid, &label))
               || data_is_contained(receiver->history, label.position, source_position(receiver)));
}

bool
receive_keep_absent(Receiver *receiver, bool *kept, GError **error)
{
    JsonArray *absent = receiver->begin.absent;
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    g_autofree char *name = diverged_name(receiver->vmid, q_clock_wall_s());

    for (guint i = 0; absent != NULL && i < json_array_get_length(absent); i++) {
        const char *volid = q_json_string_at(absent, i);

        if (volid != NULL
            && (replica_has(receiver->replica, volid)
                || replica_is_partial(receiver->replica, volid))) {
            g_ptr_array_add(volids, (gpointer)volid);
        }
    }
    /* Without a position of the source, the whole replica is set aside as one set. */
    return source_position(receiver).branch == 0 || receiver->replica->found
           || receiver->replica->state == REPLICA_PROMOTED
           || orphan_set_aside(receiver->cfs, receiver->set, name, volids, kept, error);
}

void
receive_note_arrival(Receiver *receiver)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(OwnCopy) own = own_disks_are_tracked(receiver->cfs, receiver->vmid)
                                 ? own_copy_read(receiver->cfs, NULL, receiver->vmid, &error)
                                 : NULL;

    if ((own == NULL || !own_copy_arrived(own, &error)) && error != NULL) {
        q_warn("VM %u: its position is stored by the next run: %s", receiver->vmid, error->message);
    }
}
