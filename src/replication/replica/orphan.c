#include "replication/replica/orphan.h"
#include <string.h>
#include "block/image.h"
#include "cfs/client/queries.h"
#include "guest/config/branches.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/power/lifecycle.h"
#include "replication/core/newest.h"
#include "replication/core/validity.h"
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_keep.h"
#include "replication/state/files.h"
#include "replication/replica/labels.h"
#include "replication/replica/status.h"
#include "replication/replica/store.h"
#include "replication/state/verify_record.h"
#include "storage/medium.h"
#include "sys/clock.h"
#include "sys/log.h"

static bool
is_moving(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) migs = cfs_migs(cfs, vmid, NULL, NULL);

    return migs == NULL || migs->len > 0;
}

bool
orphan_is_wanted(const Replica *replica, GPtrArray *jobs, const char *node)
{
    const ReplicationJob *job = replication_jobs_find(jobs, replica->job);

    return job != NULL && strcmp(job->target, node) == 0;
}

bool
orphan_lacks_job(uint32_t vmid, const char *id, GPtrArray *jobs, const char *node)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (strcmp(job->id, id) == 0 || (job->vmid == vmid && strcmp(job->target, node) == 0)) {
            return false;
        }
    }
    return true;
}

bool
orphan_is_destroyed(CfsClient *cfs, const Replica *replica)
{
    g_auto(ReplicaContext) context = { .history = guest_history_read(cfs, replica->vmid, NULL),
                                       .node = cfs_client_node(cfs) };

    return context.history != NULL && replica_origin(replica, &context) == REPLICA_OF_DESTROYED_VM;
}

/* Nodes that have been taken out of the cluster for good never come back. */
static bool
is_away(JsonObject *nodes, const char *node, bool may_be_unknown)
{
    JsonObject *row = q_json_object(nodes, node);

    return row != NULL ? !q_json_bool(row, "online", false) : !may_be_unknown;
}

static bool
is_lost(CfsClient *cfs, const Replica *replica, const char *owner)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *nodes = members != NULL ? q_json_object(members, "nodelist") : NULL;

    return nodes == NULL || (replica->source != NULL && is_away(nodes, replica->source, true))
           || (owner != NULL && is_away(nodes, owner, false));
}

/* A job for a VM or a node that does not exist may be a mistyped one. */
static bool
has_mistyped_job(CfsClient *cfs, const Replica *replica, GPtrArray *jobs)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *nodes = members != NULL ? q_json_object(members, "nodelist") : NULL;

    for (guint i = 0; nodes != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        bool is_for_here = strcmp(job->target, cfs_client_node(cfs)) == 0;
        g_autofree char *owner = is_for_here ? guest_find_node(cfs, job->vmid, NULL) : NULL;

        if (is_for_here
                ? owner == NULL
                : job->vmid == replica->vmid && !json_object_has_member(nodes, job->target)) {
            return true;
        }
    }
    return nodes == NULL;
}

/* D3: only a file that is understood proves that a job was removed. */
static bool
may_have_job(CfsClient *cfs, const Replica *replica, GPtrArray *jobs)
{
    g_autofree char *text = cfs_read_or_empty(cfs, REPLICATION_CFG, NULL, NULL);

    return text == NULL || replication_job_may_exist(text, replica->job)
           || has_mistyped_job(cfs, replica, jobs);
}

/* The images of a copy are where the guest's own would be: surely a copy, and nobody's? */
static bool
is_orphan(CfsClient *cfs, const Replica *replica, GPtrArray *jobs, bool over)
{
    g_autoptr(GError) unknown = NULL;
    g_autofree char *owner = guest_find_node(cfs, replica->vmid, &unknown);
    ReplicaWorld world = {
        .of_move = replica_is_of_move(replica),
        .wanted = orphan_is_wanted(replica, jobs, cfs_client_node(cfs)),
        .destroyed = orphan_is_destroyed(cfs, replica),
        .moving = is_moving(cfs, replica->vmid),
        .lost = is_lost(cfs, replica, owner),
        .own = unknown != NULL || g_strcmp0(owner, cfs_client_node(cfs)) == 0
               || guest_running(replica->vmid),
        .now_s = q_clock_wall_s() + (over ? REPLICA_MOVE_S : 0),
    };

    return replica_is_nobodys(replica, &world)
           && (world.of_move || world.destroyed || !may_have_job(cfs, replica, jobs));
}

GPtrArray *
orphan_volumes(const Replica *replica)
{
    GPtrArray *lists[] = { replica->now.volumes, replica->partial };
    GPtrArray *volids = g_ptr_array_new_with_free_func(g_free);

    for (size_t k = 0; k < G_N_ELEMENTS(lists); k++) {
        for (guint i = 0; lists[k] != NULL && i < lists[k]->len; i++) {
            const char *volid = lists[k]->pdata[i];

            if (copy_label_is_listed(replica, volid)
                || (!replica->found && replica_has(replica, volid))) {
                g_ptr_array_add(volids, g_strdup(volid));
            }
        }
    }
    return volids;
}

bool
orphan_set_aside(CfsClient *cfs, StorageSet *set, const char *name, GPtrArray *volids, bool *kept,
                 GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
        Storage *storage = storage_get(set, id, NULL);
        bool exists = false;

        if (storage == NULL || storage_is_shared(storage)
            || storage_is_same_on(set, id, cfs_client_node(cfs), NULL)) {
            continue;
        }
        if (!replica_find(set, volid, &exists, error)
            || (exists && !diverged_keep(set, cfs, name, volid, error))) {
            return false;
        }
        *kept = *kept || exists;
    }
    return true;
}

static bool
set_aside(CfsClient *cfs, StorageSet *set, const Replica *replica, bool *kept, GError **error)
{
    g_autofree char *name = diverged_name(replica->vmid, q_clock_wall_s());
    g_autoptr(GPtrArray) volids = orphan_volumes(replica);

    return orphan_set_aside(cfs, set, name, volids, kept, error)
           && (!*kept
               || diverged_set_position(name, replica->now.position, replica->now.time_s, error));
}

/* A replica without a position is taken as older, unless the VM's own disks are lost. */
static TargetAction
action_for(const DataHistory *history, const Replica *replica, const char *source)
{
    DataPosition position = data_position_parse(source);
    bool has_none = replica->now.position.branch == 0
                    && (position.branch != 0 || data_history_head(history) == 0);

    if (replica->state != REPLICA_IDLE || source == NULL || has_none) {
        return TARGET_OVERWRITE;
    }
    return newest_target_action(history, replica->now.position, false, position);
}

/* The VM's file or history was deleted by hand, so this replica may be the newest copy. */
static bool
is_incomparable(CfsClient *cfs, const DataHistory *history, const Replica *replica)
{
    g_autofree char *owner = guest_find_node(cfs, replica->vmid, NULL);

    return replica->state == REPLICA_IDLE && !replica_is_of_move(replica)
           && (owner == NULL
               || (data_history_head(history) == 0 && replica->now.position.branch != 0));
}

/* A verification by any job of the VM may have found that the VM's own disks are damaged. */
static bool
may_be_only_intact(CfsClient *cfs, const Replica *replica)
{
    if (replica_is_of_move(replica)) {
        return false;
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, NULL);
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == replica->vmid && verify_record_protects(cfs, job->id)) {
            return true;
        }
    }
    return verify_record_protects(cfs, replica->job);
}

/* Found images, and those of a lost job, stay as they are, and are listed until they are freed. */
static bool
keep_found(Replica *replica, StorageSet *set)
{
    bool exists = false;

    for (guint i = 0; i < replica->now.volumes->len && !exists; i++) {
        if (!replica_find(set, replica->now.volumes->pdata[i], &exists, NULL)) {
            exists = true;
        }
    }
    if (!exists || replica_is_of_move(replica)) {
        replica_forget(replica->vmid, replica->job);
    }
    return exists;
}

bool
orphan_dispose(CfsClient *cfs, StorageSet *set, Replica *replica, const char *source, bool *kept,
               GError **error)
{
    g_autoptr(DataHistory) history = guest_branches_read(cfs, replica->vmid, NULL, error);

    if (history == NULL || !replica_settle(replica, set, error)) {
        return false;
    }
    if (replica->found) {
        *kept = keep_found(replica, set);
        return true;
    }
    bool is_redundant = action_for(history, replica, source) == TARGET_OVERWRITE
                        && !is_incomparable(cfs, history, replica)
                        && !may_be_only_intact(cfs, replica);
    return (is_redundant || set_aside(cfs, set, replica, kept, error))
           && replica_remove(replica, set, cfs, error);
}

/* No command has asked for this, so a copy that the VM may still need stays as it is. */
static bool
may_dispose(CfsClient *cfs, const Replica *replica, char **source)
{
    g_autofree char *owner = guest_find_node(cfs, replica->vmid, NULL);
    g_autoptr(DataHistory) history = guest_branches_read(cfs, replica->vmid, NULL, NULL);

    if (owner == NULL || history == NULL || data_history_head(history) == 0) {
        return history != NULL;
    }
    *source = replication_status_own_position(cfs, owner, replica->vmid);
    return replica->state == REPLICA_EMPTY
           || (*source != NULL && **source != '\0'
               && action_for(history, replica, *source) != TARGET_REFUSE);
}

/* Found images stay when their VM is destroyed, unless they are provably the files that it has
 * left here. In a directory that nodes share, they could be those of the next VM with its ID. */
static void
confirm_found(StorageSet *set, Replica *replica)
{
    bool is_unchanged = replica->marks != NULL;

    for (guint i = 0; replica->found && is_unchanged && i < replica->now.volumes->len; i++) {
        const char *volid = replica->now.volumes->pdata[i];
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);
        g_autofree char *mark = path != NULL ? replication_image_mark(path) : NULL;

        is_unchanged = mark != NULL && strcmp(mark, q_json_string(replica->marks, volid, "")) == 0;
    }
    replica->found = replica->found && !is_unchanged;
    if (replica->found) {
        q_warn("VM %u was destroyed, and its former disks on this node stay: 'pvesm list' shows "
               "them, and 'pvesm free' deletes them",
               replica->vmid);
    }
}

/* D3: the removal of a job deletes its replica first, so an editor may have dropped this job. */
static bool
has_lost_job(CfsClient *cfs, const Replica *replica, GPtrArray *jobs)
{
    g_autoptr(GError) unknown = NULL;
    g_autofree char *owner = guest_find_node(cfs, replica->vmid, &unknown);

    return (owner != NULL || unknown != NULL) && !replica_is_of_move(replica)
           && replica->now.volumes->len > 0
           && orphan_lacks_job(replica->vmid, replica->job, jobs, cfs_client_node(cfs));
}

void
orphan_remove(CfsClient *cfs, const Replica *seen, GPtrArray *jobs, bool over)
{
    g_autoptr(QFileLock) lock =
        is_orphan(cfs, seen, jobs, over) ? replica_lock(seen->vmid, 0, NULL) : NULL;
    g_autoptr(GError) error = NULL;

    if (lock == NULL) {
        return;
    }
    /* Again, now that nobody else can change it: the guest may have come here since. */
    g_autoptr(Replica) replica = replica_read(seen->vmid, seen->job);
    g_autoptr(StorageSet) set =
        is_orphan(cfs, replica, jobs, over) ? storage_set_read(cfs, &error) : NULL;
    g_autofree char *source = NULL;
    bool kept = false;
    if (set != NULL && replica->found && orphan_is_destroyed(cfs, replica)) {
        confirm_found(set, replica);
    }
    if (set != NULL && (replica->found || has_lost_job(cfs, replica, jobs))
        && !orphan_is_destroyed(cfs, replica)) {
        keep_found(replica, set);
    } else if (set != NULL
               && (orphan_is_destroyed(cfs, replica)
                       ? replica_remove(replica, set, cfs, &error) && !replica->found
                       : may_dispose(cfs, replica, &source)
                             && orphan_dispose(cfs, set, replica, source, &kept, &error))) {
        q_notice("job %s no longer exists: %s its replica of VM %u", replica->job,
                 kept ? "set aside" : "removed", replica->vmid);
    } else if (error != NULL) {
        q_warn("job %s no longer exists, but its replica of VM %u cannot be removed: %s",
               replica->job, replica->vmid, error->message);
    }
}
