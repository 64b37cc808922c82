#include "replication/replica/own_disks.h"
#include <string.h>
#include <unistd.h>
#include "guest/config/branches.h"
#include "guest/power/lifecycle.h"
#include "guest/config/record.h"
#include "guest/config/sync.h"
#include "replication/replica/claim.h"
#include "replication/state/files.h"
#include "block/image.h"
#include "replication/replica/labels.h"
#include "replication/replica/stale.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/paths.h"
#include "sys/record.h"
#include "sys/system_disk.h"

#define RECORD_DIR Q_STATE_DIR "/disks"

/* ------------------------------------------------------------------ the record */

/* A VM must be able to leave a node whose system disk has failed. */
static char *
record_path(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(RECORD_DIR "/%u.json", vmid);

    return q_system_disk_record_path(path);
}

bool
own_record_check_not_newer(uint32_t vmid, GError **error)
{
    g_autofree char *path = g_strdup_printf(RECORD_DIR "/%u.json", vmid);

    return q_record_check_not_newer(Q_RECORD_OWN_DISKS, path, error);
}

static bool
is_record_damaged(uint32_t vmid)
{
    g_autofree char *path = record_path(vmid);

    return q_record_read(Q_RECORD_OWN_DISKS, path, NULL, NULL) == Q_RECORD_DAMAGED;
}

Replica *
own_record_read(uint32_t vmid)
{
    g_autofree char *path = record_path(vmid);
    g_autofree char *text = NULL;

    q_record_read_text(Q_RECORD_OWN_DISKS, path, &text, NULL);
    g_autoptr(Replica) record = text != NULL ? replica_parse(text, NULL) : NULL;
    return record != NULL && record->state == REPLICA_IDLE && record->now.seq > 0
               ? g_steal_pointer(&record)
               : NULL;
}

bool
own_record_write(const Replica *record, GError **error)
{
    q_file_make_dir(RECORD_DIR, 0700, NULL); /* the write reports a failure */
    g_autofree char *path = record_path(record->vmid), *text = replica_text(record);

    return q_record_write_text(Q_RECORD_OWN_DISKS, path, text, error);
}

void
own_record_forget(uint32_t vmid)
{
    g_autofree char *path = record_path(vmid);

    if (q_system_disk_check(path, NULL) && access(path, F_OK) == 0
        && q_record_remove(Q_RECORD_OWN_DISKS, path, NULL) && g_str_has_prefix(path, RECORD_DIR)) {
        Q_BEST_EFFORT(q_sync_path(RECORD_DIR, 0, NULL));
    }
}

GArray *
own_record_list(void)
{
    return q_dir_numbers(RECORD_DIR, ".json");
}

static Replica *
new_record(const OwnCopy *own)
{
    uint32_t vmid = own->file->vmid;
    Replica *record = replica_record_new("", vmid);
    g_autoptr(GPtrArray) volids =
        replication_volumes(own->set, own->file->config, vmid, true, NULL);

    if (volids == NULL) { /* an unused disk names a storage that does not exist */
        volids = replication_needed_volumes(own->set, own->file->config, vmid, true);
    }
    replica_begin(record, own->disks.node, volids);
    replica_identify(record, MAX(disk_history_serial(own->context.history), 1), 0);
    replica_complete(record, 1, NULL, q_clock_wall_s());
    replica_applied(record);
    return record;
}

/* ------------------------------------------------------------------ reading */

bool
own_disks_are_tracked(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, NULL, NULL);

    return history == NULL || history->is_damaged || history->branches->len > 0
           || replication_has_jobs(cfs, vmid);
}

void
own_copy_free(OwnCopy *own)
{
    if (own != NULL) {
        storage_set_free(own->set);
        guest_file_free(own->file);
        replica_context_clear(&own->context);
        data_history_free(own->history);
        replica_record_free(own->record);
        g_free(own->fault);
        g_free(own);
    }
}

void
own_copy_lose(OwnCopy *own, const char *format, ...)
{
    va_list args;

    if (own->disks.replaced) {
        g_clear_pointer(&own->fault, g_free);
    }
    own->disks.lost = true;
    own->disks.replaced = false;
    if (own->fault == NULL) {
        va_start(args, format);
        own->fault = g_strdup_vprintf(format, args);
        va_end(args);
    }
}

/* Any other fault takes precedence. */
static void
note_replaced(OwnCopy *own, const char *volid, const char *how)
{
    if (!own->disks.lost) {
        own->disks.lost = own->disks.replaced = true;
        own->fault = g_strdup_printf("'%s' was %s", volid, how);
    }
}

static Replica *
find_unclaimed(const OwnCopy *own)
{
    g_autoptr(GPtrArray) replicas = replica_list(own->file->vmid);

    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (replica->state != REPLICA_PROMOTED
            && replica_origin(replica, &own->context) == REPLICA_OF_THIS_VM) {
            return g_ptr_array_steal_index(replicas, i);
        }
    }
    return NULL;
}

/* Y7: a replica in sync has every completed write of a source that can write no more. */
static void
complete_if_in_sync(OwnCopy *own)
{
    Replica *replica = own->record;
    g_autoptr(SyncRecord) record = guest_sync_read(own->cfs, replica->vmid, NULL, NULL);
    g_auto(GuestRecord) run = { 0 };

    if (record != NULL && guest_record_read(own->cfs, replica->vmid, &run, NULL)
        && run.kind != GUEST_RECORD_OTHERS) {
        own->disks.position = replica->now.position;
        replica->now.position =
            newest_arrive(own->history, &own->disks, record, replica_session(replica));
    }
}

/* HA has recovered the VM to this replica while that was intact, and a tool has changed it since.
 * Returns: (nullable): a changed volume, unless another one is missing or older */
static const char *
find_changed_since_recovery(const OwnCopy *own, const ReplicaAssessment *assessment)
{
    const Replica *replica = own->record;
    const char *changed = NULL;

    if (g_strcmp0(own->history->approved_node, own->disks.node) != 0
        || !assessment->verdict.complete) {
        return NULL;
    }
    for (guint i = 0; i < assessment->needed->len; i++) {
        const char *volid = assessment->needed->pdata[i];
        const char *fault = q_json_string(replica->faults, volid, NULL);
        g_autofree char *path = storage_path(own->set, volid, NULL, NULL, NULL, NULL);
        ReplicaImage image =
            path != NULL ? replica_image_now(replica, volid, path) : REPLICA_IMAGE_GONE;

        if (image == REPLICA_IMAGE_GONE || image == REPLICA_IMAGE_OLDER
            || g_strcmp0(fault, REPLICA_FAULT_MISSING) == 0) {
            return NULL;
        }
        changed = image == REPLICA_IMAGE_CHANGED || fault != NULL ? volid : changed;
    }
    return changed;
}

static bool
read_unclaimed(OwnCopy *own, GError **error)
{
    Replica *replica = own->record;

    if (!replica_settle(replica, own->set, error)) {
        return false;
    }
    replica_look_again(replica, own->set);
    g_autofree char *before = replica_text(replica);
    if (!replica_check_labels(replica, own->set, own->file->config, error)) {
        return false;
    }
    g_auto(ReplicaAssessment) assessment = replica_assess(replica, own->set, own->file->config);
    const char *half = replica_half(replica, assessment.needed);
    if (assessment.doubt != NULL && !guest_running(replica->vmid)) {
        const char *changed = find_changed_since_recovery(own, &assessment);

        if (changed != NULL) {
            note_replaced(own, changed, "replaced or modified after the recovery");
            if (replica->in_session) {
                replica_note_edit(replica, changed); /* a reboot removes the write stamp */
            }
        } else {
            own_copy_lose(own, "%s", assessment.doubt);
        }
    } else if (half != NULL) {
        own_copy_lose(own, "disk '%s' is missing, or an incomplete replica", half);
    } else {
        complete_if_in_sync(own);
    }
    own->disks.is_replica = !replica_is_of_move(replica);
    g_autofree char *after = replica_text(replica);
    return strcmp(before, after) == 0 || replica_write(replica, error);
}

/* An operation on this node has put another volume there since the record was written. */
static bool
was_exchanged(const OwnCopy *own, const char *volid)
{
    const DiskEvent *events[] = {
        disk_history_find(own->context.history, DISK_EVENT_VOLUME_REPLACED, volid),
        disk_history_find(own->context.history, DISK_EVENT_ROLLBACK, NULL),
    };

    for (size_t i = 0; i < G_N_ELEMENTS(events); i++) {
        if (events[i] != NULL && events[i]->serial > own->record->serial
            && strcmp(events[i]->node, own->disks.node) == 0) {
            return true;
        }
    }
    return g_strcmp0(guest_get(guest_config_main(own->file->config), "lock"), "rollback") == 0;
}

/* Returns: whether the label of @volid counts, and not the record's position */
static bool
label_overrides(OwnCopy *own, const char *volid, const CopyLabel *label)
{
    if (!own->is_recorded) {
        return label->position.branch != 0 || label->damaged;
    }
    if (!copy_label_is_listed(own->record, volid) || was_exchanged(own, volid)) {
        own->disks.modified = own->disks.modified || !replica_has(own->record, volid);
        return data_position_order(label->position, own->record->now.position) > 0;
    }
    return !copy_label_is_expected(own->record, volid, label);
}

static void
add_volume(OwnCopy *own, const char *volid, const CopyLabel *label, GArray *positions)
{
    Replica *record = own->record;

    if (!label->present) {
        if (replica_has(record, volid)) {
            own_copy_lose(own, "volume '%s' does not exist", volid);
        }
        return;
    }
    if (label_overrides(own, volid, label)) {
        if (label->position.branch == 0) {
            note_replaced(own, volid,
                          label->damaged ? "found with a damaged label"
                                         : "replaced by a volume of unknown origin");
            return;
        }
        g_array_append_val(positions, label->position);
        record->now.time_s = label->time_s;
        record->now.serial = label->serial;
        replica_set_mark(record, volid, label->mark);
    } else if (copy_label_is_of_other_volume(record, volid, label) && !was_exchanged(own, volid)) {
        note_replaced(own, volid, "replaced by a volume of unknown origin");
    } else if (copy_label_is_listed(record, volid)) {
        g_array_append_val(positions, record->now.position);
    }
    copy_label_expect_uuid(record, volid, label->uuid);
    if (label->supported) {
        copy_label_expect(record, volid, label->position);
    }
    g_autofree char *path = storage_path(own->set, volid, NULL, NULL, NULL, NULL);
    if (path == NULL || replica_image_now(record, volid, path) == REPLICA_IMAGE_AS_LEFT) {
        return;
    }
    own->disks.modified = true;
    g_autofree char *mark = replication_image_mark(path);
    if (mark != NULL && record->now.position.extent == DATA_FINAL && !was_exchanged(own, volid)
        && replica_mark_s(mark) < replica_mark_s(q_json_string(record->marks, volid, ""))) {
        own_copy_lose(own, "'%s' was replaced by an older version", volid);
    }
}

/* Whether the VM has arrived under an older release since a position of @time_s was stored. */
static bool
predates_downgrade(const OwnCopy *own, int64_t time_s)
{
    if (g_strcmp0(own->history->owner, own->disks.node) == 0) {
        return false;
    }
    g_autoptr(GPtrArray) replicas = replica_list(own->file->vmid);
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (replica->state == REPLICA_PROMOTED && copy_label_is_obsolete(replica, time_s)) {
            return true;
        }
    }
    return false;
}

static bool
read_labels(OwnCopy *own, GError **error)
{
    g_autoptr(GPtrArray) volids =
        replication_data_disks(own->set, own->file->config, own->file->vmid);
    g_autoptr(GArray) positions = g_array_new(FALSE, FALSE, sizeof(DataPosition));
    DataPosition recorded = own->record->now.position;
    bool supported = false;

    for (guint i = 0; i < volids->len; i++) {
        g_auto(CopyLabel) label = { 0 };

        if (!copy_label_read(own->set, own->file->vmid, volids->pdata[i], &label, error)) {
            return false;
        }
        if (!own->is_recorded && predates_downgrade(own, label.time_s)) {
            label.position = (DataPosition){ 0 };
        }
        supported = supported || label.supported;
        add_volume(own, volids->pdata[i], &label, positions);
    }
    if (positions->len > 0) {
        own->record->now.position =
            newest_combine(own->history, (DataPosition *)positions->data, positions->len);
        if (own->record->now.position.branch == 0
            || (own->disks.replaced
                && data_rank(own->history, own->record->now.position, recorded) < 0)) {
            own_copy_lose(own, "its disks are of different times");
        }
    }
    if (!supported && !own->is_recorded && volids->len > 0 && is_record_damaged(own->file->vmid)) {
        own_copy_lose(own, "the record of its disks is damaged, and their storage has no labels");
    } else if (!supported && !own->is_recorded) {
        data_history_set_owner(own->history, NULL); /* the lack of a position proves nothing */
    }
    own->record->serial = own->record->now.serial;
    /* The marks are gone if the activation of a branch was interrupted. */
    DataPosition stored = own->record->now.position;
    if (data_history_resolve(own->history, stored).branch != stored.branch) {
        own->disks.modified = true;
    }
    return true;
}

static bool
has_only_new_disks(const OwnCopy *own)
{
    g_autoptr(GPtrArray) volids =
        replication_data_disks(own->set, own->file->config, own->file->vmid);

    for (guint i = 0; i < volids->len; i++) {
        const DiskEvent *made =
            disk_history_find(own->context.history, DISK_EVENT_VOLUME_REPLACED, volids->pdata[i]);

        if (made == NULL || made->serial <= own->record->serial
            || strcmp(made->node, own->disks.node) != 0) {
            return false;
        }
    }
    return volids->len > 0 && g_strcmp0(own->history->owner, own->disks.node) != 0;
}

static bool
read_record(OwnCopy *own, GError **error)
{
    own->record = find_unclaimed(own);
    if (own->record != NULL) {
        own->is_unclaimed = own->is_recorded = true;
        return read_unclaimed(own, error);
    }
    own->record = own_record_read(own->file->vmid);
    own->is_recorded = own->record != NULL
                       && replica_origin(own->record, &own->context) == REPLICA_OF_THIS_VM
                       && !predates_downgrade(own, own->record->now.time_s);
    /* A VM without local disks leaves its record behind, and may get new ones when it is back. */
    if (own->is_recorded && has_only_new_disks(own)
        && !data_is_current(own->history, own->record->now.position)) {
        own->is_recorded = false;
    }
    if (!own->is_recorded) {
        replica_record_free(own->record);
        own->record = new_record(own);
    }
    return read_labels(own, error);
}

OwnCopy *
own_copy_read(CfsClient *cfs, const char *node, uint32_t vmid, GError **error)
{
    g_autoptr(OwnCopy) own = g_new0(OwnCopy, 1);

    own->cfs = cfs;
    own->disks = (OwnDisks){ .node = cfs_client_node(cfs), .boot = cfs_client_boot(cfs) };
    own->set = storage_set_read(cfs, error);
    own->file = own->set != NULL ? guest_file_read(cfs, node, vmid, error) : NULL;
    own->history = own->file != NULL ? guest_branches_read(cfs, vmid, &own->version, error) : NULL;
    if (own->history == NULL || !replica_check_not_newer(vmid, error)
        || !replica_context_read(cfs, vmid, own->file->config, &own->context, error)
        || !read_record(own, error)) {
        return NULL;
    }
    if (!own->disks.lost) {
        own->disks.position = data_history_resolve(own->history, own->record->now.position);
    }
    return g_steal_pointer(&own);
}

/* ------------------------------------------------------------------ storing */

static bool
store_unclaimed(OwnCopy *own, DataPosition position, GError **error)
{
    Replica *replica = own->record;

    if (replica->state != REPLICA_IDLE || own->disks.lost) {
        return true; /* it stays unusable, whatever a restore puts beside it */
    }
    replica_change_position(replica, position, replica->now.time_s);
    if (position.extent == DATA_WRITER) {
        g_clear_pointer(&replica->marks, json_object_unref);
    } else {
        replica_mark(replica, own->set);
    }
    copy_labels_write(replica, own->set, replica->now.volumes, NULL);
    return replica_write(replica, error);
}

bool
own_copy_store(OwnCopy *own, DataPosition position, GError **error)
{
    own->disks.position = position;
    own->disks.modified = false;
    if (own->is_unclaimed) {
        return store_unclaimed(own, position, error);
    }
    g_autoptr(GPtrArray) volids =
        replication_data_disks(own->set, own->file->config, own->file->vmid);
    replica_record_free(own->record);
    own->record = new_record(own);
    own->record->now.position = position;
    for (guint i = 0; position.extent != DATA_WRITER && i < volids->len; i++) {
        g_autofree char *path = storage_path(own->set, volids->pdata[i], NULL, NULL, NULL, NULL);

        replica_set_mark(own->record, volids->pdata[i], NULL);
        replica_mark_image(own->record, volids->pdata[i], path);
    }
    bool labelled = copy_labels_write(own->record, own->set, volids, NULL);
    return own_record_write(own->record, labelled ? NULL : error) || labelled;
}

typedef struct {
    OwnCopy *own;
    const char *start_id;
    bool writes, modified;
    DataPosition position;
} Branching;

static bool
reserve(DataHistory *history, CfsTxn *txn, gpointer data, GError **error)
{
    Branching *branching = data;

    branching->position =
        data_history_reserve(history, branching->own->disks.position, NULL, q_clock_wall_ms());
    return true;
}

static bool
activate(DataHistory *history, CfsTxn *txn, gpointer data, GError **error)
{
    const Branching *branching = data;
    const OwnCopy *own = branching->own;
    uint32_t vmid = own->file->vmid;
    g_autoptr(GuestFile) file = guest_file_read(own->cfs, NULL, vmid, error);

    if (file == NULL) {
        return false;
    }
    if (!data_history_activate(history, branching->position.branch, own->disks.node,
                               own->disks.boot)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the VM was started meanwhile");
    }
    history->shutdown = history->shutdown && !branching->writes;
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_if_run(txn, vmid, branching->start_id);
    return (!branching->writes && !branching->modified)
           || guest_sync_end_in(txn, own->cfs, vmid, GUEST_SYNC_STARTED, error);
}

bool
own_copy_branch(OwnCopy *own, const char *start_id, bool writes, GError **error)
{
    Branching branching = { own, start_id, writes, own->disks.modified };
    uint32_t vmid = own->file->vmid;

    if (!guest_branches_update(own->cfs, vmid, reserve, &branching, error)
        || !own_copy_store(own, branching.position, error)
        || !guest_branches_update(own->cfs, vmid, activate, &branching, error)) {
        return false;
    }
    data_history_free(own->history);
    own->history = guest_branches_read(own->cfs, vmid, &own->version, error);
    return own->history != NULL;
}

static bool
set_owner(DataHistory *history, CfsTxn *txn, gpointer data, GError **error)
{
    const OwnCopy *own = data;

    if (data_is_current(history, own->disks.position)) {
        data_history_set_owner(history, own->disks.node);
    }
    return true;
}

bool
own_copy_arrived(OwnCopy *own, GError **error)
{
    DataPosition position = own->disks.position;

    return (position.extent != DATA_WRITER || own_copy_store(own, position, error))
           && guest_branches_update(own->cfs, own->file->vmid, set_owner, own, error);
}

/* ------------------------------------------------------------------ with the lock */

bool
own_disks_replace(CfsClient *cfs, uint32_t vmid, DataPosition from, GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    g_auto(GuestRecord) run = { 0 };

    if (lock == NULL || !guest_record_read(cfs, vmid, &run, error)) {
        return false;
    }
    if (run.kind == GUEST_RECORD_OTHERS) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u may still run on node '%s'", vmid,
                           run.node);
    }
    for (guint i = 0; i < replicas->len; i++) {
        replica_forget(vmid, ((Replica *)replicas->pdata[i])->job);
    }
    g_autoptr(OwnCopy) own = own_copy_read(cfs, NULL, vmid, error);
    if (own == NULL) {
        return false;
    }
    own->disks.position = from;
    return own_copy_branch(own, run.start_id, true, error);
}

DataPosition
own_disks_position(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, NULL);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, NULL) : NULL;

    return own != NULL ? own->disks.position : (DataPosition){ 0 };
}

static bool
is_writing(const OwnCopy *own, int64_t branch)
{
    return own->disks.position.branch == branch && own->disks.position.extent == DATA_WRITER;
}

bool
own_disks_advance(CfsClient *cfs, uint32_t vmid, int64_t branch, bool mirrored, DataPosition *point,
                  GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, error) : NULL;

    if (own == NULL) {
        return false;
    }
    if (!is_writing(own, branch)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u was started or stopped meanwhile", vmid);
    }
    DataPosition position = own->disks.position, next = newest_advance(&position, mirrored);
    if (!own_copy_store(own, position, error)) {
        return false;
    }
    *point = next;
    return true;
}

void
own_disks_finish(CfsClient *cfs, uint32_t vmid, int64_t branch)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, NULL);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, NULL) : NULL;

    if (own != NULL && is_writing(own, branch) && newest_is_writer(own->history, &own->disks)) {
        Q_BEST_EFFORT(
            own_copy_store(own, data_position_final(branch), NULL)); /* else the next run does */
    }
}
