#include "replication/replica/inspect.h"
#include <string.h>
#include <unistd.h>
#include "guest/config/branches.h"
#include "guest/operation/operation.h"
#include "guest/config/sync.h"
#include "replication/state/call.h"
#include "replication/replica/claim.h"
#include "replication/replica/diverged_restore.h"
#include "replication/replica/durability.h"
#include "replication/state/files.h"
#include "replication/replica/labels.h"
#include "replication/state/left_note.h"
#include "replication/replica/own_check.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "storage/medium.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"

#define REQUEST_DIR Q_RUN_DIR "/replication"
#define REQUEST_SUFFIX ".inspect"
#define REFUSED_SUFFIX ".refused"

enum {
    TURN_MS = 60000,
    RETRY_MS = 2000, /* after a fault or an error, or if the lock was taken */
    BUDGET_MS = 50,  /* of each step, for turns that are merely due */
};

struct Inspection {
    GHashTable *turns;  /* VMID -> Turn */
    GHashTable *faults; /* VMID -> OwnFault */
    ForeignLocks *locks;
    int64_t durability_due_ms;
};

typedef struct {
    int64_t due_ms;
    bool was_here;
} Turn;

typedef struct {
    Inspection *inspection;
    CfsClient *cfs;
    GPtrArray *jobs;
    PublishedCopies *published; /* read on first use */
} Step;

static void
fault_free(gpointer data)
{
    OwnFault *fault = data;

    g_free(fault->why);
    replica_record_free(fault->record);
    g_free(fault);
}

Inspection *
inspection_new(void)
{
    Inspection *inspection = g_new0(Inspection, 1);

    inspection->turns = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    inspection->faults = g_hash_table_new_full(NULL, NULL, NULL, fault_free);
    inspection->locks = foreign_locks_new();
    return inspection;
}

void
inspection_watch_durability(Inspection *inspection, StorageSet *set, GPtrArray *replicas,
                            GPtrArray *jobs)
{
    durability_watch(set, replicas, jobs, &inspection->durability_due_ms);
}

ForeignLocks *
inspection_foreign_locks(const Inspection *inspection)
{
    return inspection->locks;
}

GHashTable *
inspection_faults(const Inspection *inspection)
{
    return inspection->faults;
}

GArray *
inspection_usable(const Inspection *inspection)
{
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    GHashTableIter iter;
    gpointer key, turn;

    g_hash_table_iter_init(&iter, inspection->turns);
    while (g_hash_table_iter_next(&iter, &key, &turn)) {
        uint32_t vmid = GPOINTER_TO_UINT(key);

        if (((const Turn *)turn)->was_here && !g_hash_table_contains(inspection->faults, key)) {
            g_array_append_val(vmids, vmid);
        }
    }
    return vmids;
}

static void
leave_note(uint32_t vmid, const char *suffix)
{
    g_autofree char *path = g_strdup_printf(REQUEST_DIR "/%u%s", vmid, suffix);

    g_file_set_contents_full(path, "", 0, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
}

static bool
take_note(uint32_t vmid, const char *suffix)
{
    g_autofree char *path = g_strdup_printf(REQUEST_DIR "/%u%s", vmid, suffix);

    return unlink(path) == 0;
}

void
inspection_request(uint32_t vmid, bool refused)
{
    if (refused) {
        leave_note(vmid, REFUSED_SUFFIX);
    }
    leave_note(vmid, REQUEST_SUFFIX);
}

/* ------------------------------------------------------------------ disks without a record */

static bool
keep_present(OwnCopy *own, const char *owner, GError **error)
{
    Replica *record = own->record;
    g_autoptr(GPtrArray) present = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < record->now.volumes->len; i++) {
        const char *volid = record->now.volumes->pdata[i];
        g_autofree char *path = storage_path(own->set, volid, NULL, NULL, NULL, NULL);
        g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
        const Storage *storage = storage_get(own->set, id, NULL);
        bool exists = false;

        if (path != NULL && storage != NULL && !storage_is_shared(storage)
            && !storage_is_same_on(own->set, id, owner, cfs_client_node(own->cfs))
            && !replica_find(own->set, volid, &exists, error)) {
            return false;
        }
        if (exists) {
            g_ptr_array_add(present, g_strdup(volid));
        }
        if (exists
            && (record->now.position.extent == DATA_WRITER || record->marks == NULL
                || !json_object_has_member(record->marks, volid))) {
            replica_set_mark(record, volid, NULL);
            replica_mark_image(record, volid, path);
        }
    }
    replica_keep_only(record, present);
    return true;
}

bool
inspection_record_found(CfsClient *cfs, const char *owner, uint32_t vmid, const char *job,
                        GError **error)
{
    if (replica_is_unclaimed(vmid) || !own_disks_are_tracked(cfs, vmid)) {
        return true;
    }
    g_autoptr(OwnCopy) own = own_copy_read(cfs, owner, vmid, error);
    if (own == NULL || !data_history_has(own->history, own->disks.position.branch)
        || (own->disks.modified && own->disks.position.extent != DATA_WRITER)) {
        return own != NULL;
    }
    Replica *record = own->record;
    if (!keep_present(own, owner, error)) {
        return false;
    }
    if (record->now.volumes->len == 0) {
        return true;
    }
    g_free(record->job);
    record->job = g_strdup(job);
    record->found = true;
    replica_change_position(record, own->disks.position, record->now.time_s);
    if (!replica_write(record, error) || !replica_succeed(record, own->set, error)) {
        return false;
    }
    own_record_forget(vmid);
    q_notice("VM %u is on node '%s': its disks on this node count as a replica", vmid, owner);
    return true;
}

/* (transfer full) (nullable): the job that replicates to this node. Disks that the VM has left
 * behind get a record without one too, unless they are known to be older. */
static char *
job_for_found(const Step *step, uint32_t vmid)
{
    for (guint i = 0; i < step->jobs->len; i++) {
        const ReplicationJob *job = step->jobs->pdata[i];

        if (job->vmid == vmid && job->remove_job == NULL
            && strcmp(job->target, cfs_client_node(step->cfs)) == 0) {
            return g_strdup(job->id);
        }
    }
    g_autoptr(Replica) record = own_record_read(vmid);
    g_autoptr(DataHistory) history = guest_branches_read(step->cfs, vmid, NULL, NULL);
    if (record == NULL || history == NULL) {
        return NULL;
    }
    DataPosition head = { .branch = data_history_head(history) };
    return data_is_contained(history, record->now.position, head) ? NULL
                                                                  : g_strdup_printf("%u-0", vmid);
}

/* ------------------------------------------------------------------ one VM */

/* Returns: false: try again soon. So do inspect_own() and inspect(). */
static bool
inspect_replicas(Step *step, StorageSet *set, const char *owner, const GuestFile *file)
{
    uint32_t vmid = file->vmid;
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, file->config, vmid, true);
    g_autofree char *job = job_for_found(step, vmid);
    g_autoptr(GPtrArray) migs = cfs_migs(step->cfs, vmid, NULL, NULL);
    bool done = true;

    if (migs == NULL || migs->len > 0 || left_is_noted(vmid)
        || !diverged_restore_revert(step->cfs, set, vmid, NULL)
        || (job != NULL && !inspection_record_found(step->cfs, owner, vmid, job, NULL))) {
        return false;
    }
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    for (guint i = 0; i < replicas->len; i++) {
        Replica *replica = replicas->pdata[i];
        g_autofree char *before = replica_text(replica);

        done = copy_labels_check(replica, set, needed, NULL)
               && replica_close_dead_session(replica, set) && done;
        g_autofree char *after = replica_text(replica);
        bool is_stored = strcmp(before, after) == 0
                         && durability_of(vmid, replica->job, NULL) != DURABILITY_VOID;
        done = (is_stored || replica_write(replica, NULL)) && done
               && replica_judge(replica, needed).faulty == NULL;
    }
    return done;
}

/* No replica has a tool's edit, so none may count as current or in sync. */
static void
branch_if_modified(OwnCopy *own)
{
    GuestCall call = replication_call(own->cfs, own->file->vmid);
    g_autoptr(Operation) lock = own->disks.modified && own->disks.position.extent == DATA_FINAL
                                        && data_is_current(own->history, own->disks.position)
                                    ? operation_begin_within(&call, OPERATION_VERIFY, 0, NULL)
                                    : NULL;
    g_autoptr(GPtrArray) runs = lock != NULL ? cfs_runs(own->cfs, own->file->vmid, NULL) : NULL;

    if (runs != NULL && runs->len == 0) {
        own_copy_branch(own, NULL, false, NULL); /* else at the next turn */
    }
}

static bool
has_task(uint32_t vmid)
{
    g_autoptr(Operation) lock = operation_try(vmid);

    return lock == NULL;
}

static bool
set_replaced(DataHistory *history, CfsTxn *txn, gpointer data, GError **error)
{
    const OwnCopy *own = data;

    if (g_strcmp0(history->owner, own->disks.node) == 0) {
        history->replaced = own->disks.replaced;
    }
    return true;
}

/* A8: HA must know of replaced disks also while this node is offline. Returns: false: try again */
static bool
commit_replaced(OwnCopy *own)
{
    uint32_t vmid = own->file->vmid;

    if (own->history->replaced == own->disks.replaced) {
        return true;
    }
    g_autoptr(DataHistory) history = guest_branches_update(own->cfs, vmid, set_replaced, own, NULL)
                                         ? guest_branches_read(own->cfs, vmid, &own->version, NULL)
                                         : NULL;
    return history != NULL;
}

static bool
inspect_own(Step *step, uint32_t vmid)
{
    GHashTable *faults = step->inspection->faults;
    bool was_faulty = g_hash_table_contains(faults, GUINT_TO_POINTER(vmid));

    if (step->published == NULL) {
        step->published = published_copies_read(step->cfs);
    }
    g_autoptr(OwnCopy) own = own_copy_read(step->cfs, NULL, vmid, NULL);
    if (own == NULL) {
        return false;
    }
    g_autofree char *why = own_copy_objection(own, step->published, OWN_USE_HA_START, NULL);
    why = why != NULL ? why : own_copy_damage(own, step->published);
    const GuestSection *config = guest_config_main(own->file->config);
    bool refused = take_note(vmid, REFUSED_SUFFIX);
    if (why == NULL) {
        g_hash_table_remove(faults, GUINT_TO_POINTER(vmid));
        branch_if_modified(own);
        /* A node with a newer copy may return. */
        return commit_replaced(own) && !own->is_unclaimed;
    }
    /* An operation may be exchanging the disks, and a hook script may provide them. */
    if (!refused && !was_faulty && own->disks.lost
        && (guest_get(config, "hookscript") != NULL || guest_get(config, "lock") != NULL
            || has_task(vmid))) {
        return true;
    }
    if (!was_faulty) {
        q_warn("VM %u: %s", vmid, why);
    }
    commit_replaced(own); /* a fault is inspected again anyway */
    bool is_copy = !own->disks.lost && (own->disks.position.branch != 0 || own->is_unclaimed);
    OwnFault fault = { g_steal_pointer(&why), own->version,
                       is_copy ? g_steal_pointer(&own->record) : NULL, own->disks.replaced };
    g_hash_table_replace(faults, GUINT_TO_POINTER(vmid), g_memdup2(&fault, sizeof fault));
    return false;
}

/* Any access to such a storage could hang. */
static bool
has_lost_storage(StorageSet *set, const GuestFile *file)
{
    g_autoptr(GPtrArray) volids = replication_needed_volumes(set, file->config, file->vmid, true);

    return replication_storage_is_lost(set, volids);
}

static bool
inspect(Step *step, uint32_t vmid)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, 0, NULL);
    g_autoptr(GError) error = NULL;
    g_autofree char *owner = lock != NULL ? guest_find_node(step->cfs, vmid, &error) : NULL;

    if (lock == NULL || error != NULL) {
        return false;
    }
    if (owner == NULL) {
        own_record_forget(vmid);
        return true;
    }
    g_autoptr(GuestFile) file = guest_file_read(step->cfs, owner, vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(step->cfs, NULL) : NULL;
    if (set == NULL || has_lost_storage(set, file)) {
        return false;
    }
    return strcmp(owner, cfs_client_node(step->cfs)) == 0
               ? inspect_own(step, vmid)
               : inspect_replicas(step, set, owner, file);
}

/* ------------------------------------------------------------------ whose turn it is */

/* @vmids: (transfer full) (nullable) */
static GHashTable *
set_of(GArray *vmids)
{
    g_autoptr(GArray) array = vmids;
    GHashTable *set = g_hash_table_new(NULL, NULL);

    for (guint i = 0; array != NULL && i < array->len; i++) {
        g_hash_table_add(set, GUINT_TO_POINTER(g_array_index(array, uint32_t, i)));
    }
    return set;
}

static gboolean
is_not_in(gpointer vmid, gpointer value, gpointer set)
{
    return !g_hash_table_contains(set, vmid);
}

static void
take_turn(Step *step, uint32_t vmid, bool is_here, bool requested, int64_t end_ms)
{
    Inspection *inspection = step->inspection;
    Turn *turn = g_hash_table_lookup(inspection->turns, GUINT_TO_POINTER(vmid));
    bool urgent = turn == NULL || turn->was_here != is_here || requested;

    if (turn == NULL) {
        turn = g_new0(Turn, 1);
        g_hash_table_insert(inspection->turns, GUINT_TO_POINTER(vmid), turn);
    }
    if (!urgent && (q_clock_mono_ms() < turn->due_ms || q_clock_mono_ms() > end_ms)) {
        return;
    }
    if (requested) {
        take_note(vmid, REQUEST_SUFFIX);
    }
    bool running = guest_running(vmid);
    if (running || !is_here) {
        g_hash_table_remove(inspection->faults, GUINT_TO_POINTER(vmid));
    }
    bool done = running ? is_here : inspect(step, vmid);
    *turn = (Turn){ q_clock_mono_ms() + (done ? TURN_MS : RETRY_MS), is_here };
}

static int
compare_due(gconstpointer a, gconstpointer b, gpointer turns)
{
    const Turn *first = g_hash_table_lookup(turns, a), *second = g_hash_table_lookup(turns, b);
    int64_t first_ms = first != NULL ? first->due_ms : 0;
    int64_t second_ms = second != NULL ? second->due_ms : 0;

    return (first_ms > second_ms) - (first_ms < second_ms);
}

void
inspection_step(Inspection *inspection, CfsClient *cfs, GPtrArray *jobs)
{
    g_autoptr(GHashTable) vmids = set_of(own_record_list());
    g_autoptr(GHashTable) requests = set_of(q_dir_numbers(REQUEST_DIR, REQUEST_SUFFIX));
    bool is_idle = jobs->len + g_hash_table_size(vmids) + g_hash_table_size(requests) == 0;
    g_autoptr(GHashTable) here = set_of(is_idle ? NULL : guest_list_polled(cfs));
    g_autoptr(GList) requested = g_hash_table_get_keys(requests);
    Step step = { inspection, cfs, jobs };
    int64_t end_ms = q_clock_mono_ms() + BUDGET_MS;

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (strcmp(job->target, cfs_client_node(cfs)) == 0
            || g_hash_table_contains(here, GUINT_TO_POINTER(job->vmid))) {
            g_hash_table_add(vmids, GUINT_TO_POINTER(job->vmid));
        }
    }
    /* A replica that has lost its job is inspected on request, as after the deletion of an image.
     */
    for (GList *item = requested; item != NULL; item = item->next) {
        g_autoptr(GPtrArray) replicas = replica_list(GPOINTER_TO_UINT(item->data));

        if (replicas->len > 0 && !replica_is_of_move(replicas->pdata[0])
            && !g_hash_table_contains(here, item->data)) {
            g_hash_table_add(vmids, item->data);
        }
    }
    g_hash_table_foreach_remove(inspection->turns, is_not_in, vmids);
    g_hash_table_foreach_remove(inspection->faults, is_not_in, vmids);
    g_autoptr(GList) order =
        g_list_sort_with_data(g_hash_table_get_keys(vmids), compare_due, inspection->turns);
    for (GList *item = order; item != NULL; item = item->next) {
        take_turn(&step, GPOINTER_TO_UINT(item->data), g_hash_table_contains(here, item->data),
                  g_hash_table_contains(requests, item->data), end_ms);
    }
    published_copies_free(step.published);
}

static void
close_dead_session(CfsClient *cfs, uint32_t vmid, const char *job)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, 0, NULL);
    g_autoptr(StorageSet) set = lock != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(Replica) replica = set != NULL ? replica_read(vmid, job) : NULL;
    g_autoptr(GError) error = NULL;

    if (replica == NULL || !replica->in_session || guest_running(vmid)
        || replication_storage_is_lost(set, replica->now.volumes)) {
        return;
    }
    if (replica_close_dead_session(replica, set) && !replica->in_session
        && !replica_write(replica, &error)) {
        q_warn("VM %u: cannot record the replica's state: %s", vmid, error->message);
    }
}

void
inspection_step_without_quorum(CfsClient *cfs)
{
    g_autoptr(GPtrArray) replicas = replica_list(0);

    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (replica->in_session && !replica_is_of_move(replica)) {
            close_dead_session(cfs, replica->vmid, replica->job);
        }
    }
}
