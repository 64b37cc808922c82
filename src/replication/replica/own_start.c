#include "replication/replica/own_start.h"
#include "cfs/client/queries.h"
#include "guest/config/branches.h"
#include "guest/config/record.h"
#include "guest/config/sync.h"
#include "guest/volume/image_locks.h"
#include "replication/replica/claim.h"
#include "replication/replica/inspect.h"
#include "replication/replica/own_check.h"
#include "replication/replica/status.h"
#include "replication/replica/store.h"
#include "replication/state/call.h"
#include "replication/state/files.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"
#include "sys/wait.h"

enum {
    PUBLISH_WAIT_MS = 10000, /* for a node that has just booted, and for this node's own verdict */
    NOTICED_MS = 2000,       /* until the LRM has read a status key */
    POLL_MS = 100,
};

/* ------------------------------------------------------------------ a start */

/* HA has waited before its approval, and no copy is newer than the writer of this boot. */
static PublishedCopies *
wait_for_copies(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, NULL, NULL);
    bool waits = history != NULL && (history->is_damaged || data_history_head(history) != 0)
                 && g_strcmp0(history->writer, cfs_client_boot(cfs)) != 0
                 && g_strcmp0(history->approved_node, cfs_client_node(cfs)) != 0;
    int64_t end_ms = q_clock_mono_ms() + PUBLISH_WAIT_MS;

    for (;;) {
        g_autoptr(PublishedCopies) published = published_copies_read(cfs);

        if (!waits || !published_copies_are_pending(published) || q_clock_mono_ms() > end_ms) {
            return g_steal_pointer(&published);
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

/* Once the LRM knows the verdict, it does not count the start as a failure. */
static void
wait_until_published(CfsClient *cfs, uint32_t vmid)
{
    int64_t end_ms = q_clock_mono_ms() + PUBLISH_WAIT_MS;
    g_autofree char *name = g_strdup_printf("%u", vmid);

    while (q_clock_mono_ms() < end_ms) {
        g_autoptr(JsonObject) rows =
            published_rows_read(cfs, cfs_client_node(cfs), REPLICATION_STATUS_KEY);
        JsonObject *row = q_json_object(rows, name);

        if (row != NULL && json_object_has_member(row, "own")) {
            end_ms = MIN(end_ms, q_clock_mono_ms() + NOTICED_MS);
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

/* Their runs may have been refused for the disks that are now the head. */
static void
retry_failed_jobs(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, NULL);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };

        if (job->vmid == vmid) {
            replication_read_state(job->id, &state);
        }
        if (state.fail_count > 0) {
            replication_request_now(job->id, NULL);
        }
    }
}

/* Returns: (transfer full) (nullable): the warning, if their unknown origin is the only objection
 */
static char *
replaced_warning(OwnCopy *own, const PublishedCopies *published)
{
    g_autofree char *why = own_copy_objection(own, published, OWN_USE_MANUAL_START, NULL);

    return why != NULL && own->disks.replaced
               ? g_strdup_printf("VM %u continues from the disks on node '%s', although %s; the "
                                 "next replication keeps its replicas as diverged data",
                                 own->file->vmid, own->disks.node, why)
               : NULL;
}

/* The caller has the VM's operation lock, and not its replica lock. */
static bool
accept_replaced(CfsClient *cfs, uint32_t vmid, GError **error)
{
    GuestCall call = replication_call(cfs, vmid);
    g_auto(GuestRecord) run = { 0 };

    if (replica_is_unclaimed(vmid)) {
        return guest_record_read(cfs, vmid, &run, error) && replica_accept_images(cfs, vmid, error)
               && own_disks_begin_writes(&call, run.start_id, error);
    }
    if (!own_disks_replace(cfs, vmid, (DataPosition){ 0 }, error)) {
        return false;
    }
    retry_failed_jobs(cfs, vmid);
    return true;
}

static bool
is_by_ha(const GuestCall *call)
{
    return cfs_generation_compare(call->generation, (CfsGeneration){ 0 }) != 0;
}

static bool
has_just_been_replicated(GPtrArray *jobs, uint32_t vmid)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };

        if (job->vmid == vmid) {
            replication_read_state(job->id, &state);
        }
        if (q_clock_wall_s() - state.last_sync_s - (int64_t)state.duration_s
            <= PUBLISH_WAIT_MS / 1000) {
            return true;
        }
    }
    return false;
}

/* An intact replica that a run has just updated may not be published yet. */
static char *
find_damage(const GuestCall *call, const OwnCopy *own, const PublishedCopies *published)
{
    char *damage = own_copy_damage(own, published);
    g_autoptr(GPtrArray) jobs = damage == NULL ? replication_read_jobs(call->cfs, NULL) : NULL;
    bool waits = jobs != NULL && !own->is_unclaimed
                 && verify_record_suspects(call->cfs, jobs, call->vmid, own->disks.node)
                 && has_just_been_replicated(jobs, call->vmid);
    QWait wait = q_wait_begin(2 * NOTICED_MS, POLL_MS);

    while (waits && damage == NULL && q_wait_pause(&wait, NULL)) {
        g_autoptr(PublishedCopies) later = published_copies_read(call->cfs);

        damage = own_copy_damage(own, later);
    }
    return damage;
}

/* A replica looks like the disk of a stopped VM, so it may be open for a copy or a check. That must
 * not hold up a failover. The caller has the replica lock, so these tools are not ours. */
static void
end_tools_on_replicas(const GuestCall *call)
{
    g_autoptr(GPtrArray) replicas = replica_list(call->vmid);
    g_autoptr(StorageSet) set = replicas->len > 0 ? storage_set_read(call->cfs, NULL) : NULL;

    for (guint i = 0; set != NULL && i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];
        const GPtrArray *volumes = replica->state != REPLICA_PROMOTED ? replica->now.volumes : NULL;

        for (guint k = 0; volumes != NULL && k < volumes->len; k++) {
            g_autofree char *path = replica_image(set, volumes->pdata[k], NULL, NULL, NULL);

            if (path != NULL) {
                image_lock_end_tools(call, path);
            }
        }
    }
}

static bool
check_start(const GuestCall *call, OwnUse use, GError **error)
{
    g_autoptr(PublishedCopies) published = wait_for_copies(call->cfs, call->vmid);

    replica_end_receiver(call->vmid);
    g_autoptr(QFileLock) lock = replica_lock(call->vmid, REPLICA_WAIT_MS, error);
    if (lock != NULL && is_by_ha(call)) {
        end_tools_on_replicas(call);
    }
    g_autoptr(OwnCopy) own =
        lock != NULL ? own_copy_read(call->cfs, NULL, call->vmid, error) : NULL;
    g_autofree char *warning =
        own != NULL && call->requested ? replaced_warning(own, published) : NULL;
    if (warning != NULL) {
        g_autofree char *line = g_strconcat("WARN: ", warning, NULL);

        g_clear_pointer(&lock, q_file_unlock);
        call->say(line, call->data);
        return accept_replaced(call->cfs, call->vmid, error);
    }
    if (own == NULL || !own_copy_check(own, published, use, error)) {
        return false;
    }
    g_autofree char *damage = is_by_ha(call) ? find_damage(call, own, published) : NULL;
    if (damage != NULL) {
        inspection_request(call->vmid, true);
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "cannot use the disks of VM %u on node '%s': %s", call->vmid,
                           own->disks.node, damage);
    }
    /* The claim of a replica reports its age. */
    if (*own->record->job == '\0'
        && newest_judge(own->history, &own->disks, NULL, 0, NULL) == OWN_BEHIND) {
        call->say("WARN: the disks on this node lack later writes of the VM; a node that still has "
                  "them keeps them as diverged data",
                  call->data);
    }
    return true;
}

bool
own_disks_check_start(const GuestCall *call, GError **error)
{
    bool by_ha = is_by_ha(call);
    g_autoptr(GError) cause = NULL;

    if (!own_disks_are_tracked(call->cfs, call->vmid)
        || check_start(call, by_ha ? OWN_USE_HA_START : own_use_of_task(call->cfs, call->vmid),
                       &cause)) {
        return true;
    }
    if (by_ha && g_error_matches(cause, Q_ERROR, Q_ERROR_CONFLICT)) {
        wait_until_published(call->cfs, call->vmid);
    }
    return q_propagate_error(error, &cause);
}

bool
own_disks_begin_writes(const GuestCall *call, const char *start_id, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(SyncRecord) record = guest_sync_read(call->cfs, call->vmid, &version, error);

    if (record == NULL
        || (version == CFS_ABSENT && !own_disks_are_tracked(call->cfs, call->vmid))) {
        return record != NULL;
    }
    g_autoptr(QFileLock) lock = replica_lock(call->vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own =
        lock != NULL ? own_copy_read(call->cfs, NULL, call->vmid, error) : NULL;
    bool was_head = own != NULL && newest_is_writer(own->history, &own->disks);
    if (own == NULL || !own_copy_branch(own, start_id, true, error)) {
        return false;
    }
    if (!was_head) {
        retry_failed_jobs(call->cfs, call->vmid);
    }
    return true;
}

/* ------------------------------------------------------------------ consent */

static bool
check_readable(CfsClient *cfs, uint32_t vmid, DataPosition *position, GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, error) : NULL;

    if (own == NULL) {
        return false;
    }
    *position = own->disks.position;
    own->disks.lost = own->disks.replaced = false;
    g_clear_pointer(&own->fault, g_free);
    own_copy_probe(own);
    return !own->disks.lost
           || q_set_error(error, Q_ERROR_CONFLICT, "cannot use the disks of VM %u: %s", vmid,
                          own->fault);
}

/* The consent would last until the next run, and cover all that the VM writes meanwhile. */
static bool
check_not_running_elsewhere(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_auto(GuestRecord) run = { 0 };

    if (!guest_record_read(cfs, vmid, &run, error)) {
        return false;
    }
    return run.kind != GUEST_RECORD_OTHERS || !g_hash_table_contains(online, run.node)
           || q_set_error(error, Q_ERROR_BUSY,
                          "VM %u is running on node '%s', so its replica on this node is outdated: "
                          "to use the VM here, migrate it",
                          vmid, run.node);
}

bool
own_disks_accept(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    DataPosition position = { 0 };

    if (replica_is_unclaimed(vmid) || g_strcmp0(node, cfs_client_node(cfs)) != 0
        || !own_disks_are_tracked(cfs, vmid) || (replicas->len > 0 && guest_running(vmid))) {
        return check_not_running_elsewhere(cfs, vmid, error)
               && replica_accept_images(cfs, vmid, error);
    }
    GuestCall call = replication_call(cfs, vmid);
    g_autoptr(Operation) lock =
        operation_begin_within(&call, OPERATION_CLEANUP, REPLICA_WAIT_MS, error);
    if (lock != NULL && guest_running(vmid)) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u is running on this node: stop it first",
                           vmid);
    }
    if (lock == NULL || !check_readable(cfs, vmid, &position, error)
        || !own_disks_replace(cfs, vmid, position, error)) {
        return false;
    }
    retry_failed_jobs(cfs, vmid);
    return true;
}

static char *
read_replaced_warning(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
    g_autoptr(GPtrArray) needed =
        file != NULL ? replication_needed_volumes(set, file->config, vmid, true) : NULL;

    if (needed == NULL || replication_storage_is_lost(set, needed) || guest_running(vmid)
        || guest_get(guest_config_main(file->config), "lock") != NULL) {
        return NULL;
    }
    g_autoptr(PublishedCopies) published = published_copies_read(cfs);
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, NULL);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, NULL) : NULL;
    return own != NULL ? replaced_warning(own, published) : NULL;
}

bool
own_disks_accept_replaced(CfsClient *cfs, uint32_t vmid, char **warning, GError **error)
{
    g_autofree char *seen =
        own_disks_are_tracked(cfs, vmid) ? read_replaced_warning(cfs, vmid) : NULL;
    GuestCall call = replication_call(cfs, vmid);

    *warning = NULL;
    if (seen == NULL) {
        return true;
    }
    /* A task may have been exchanging the disks. */
    g_autoptr(Operation) lock =
        operation_begin_within(&call, OPERATION_CLEANUP, REPLICA_WAIT_MS, NULL);
    g_autofree char *text = lock != NULL ? read_replaced_warning(cfs, vmid) : NULL;
    if (text != NULL && !accept_replaced(cfs, vmid, error)) {
        return false;
    }
    *warning = g_steal_pointer(&text);
    return true;
}
