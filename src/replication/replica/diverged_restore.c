#include "replication/replica/diverged_restore.h"
#include <string.h>
#include "base/string_list.h"
#include "guest/config/branches.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"
#include "guest/config/history.h"
#include "guest/operation/hold.h"
#include "guest/operation/operation.h"
#include "guest/operation/write.h"
#include "guest/volume/release.h"
#include "replication/replica/claim.h"
#include "replication/replica/damaged.h"
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_keep.h"
#include "replication/state/files.h"
#include "replication/replica/own_disks.h"
#include "replication/replica/points.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "storage/core/volume_id.h"
#include "storage/volume/fork.h"
#include "sys/clock.h"

enum { LOCK_WAIT_MS = 20000 };

/* Stored in the set's record. Each step can be repeated. */
typedef enum { STEP_PLAN, STEP_SET_ASIDE, STEP_PLACE, STEP_BRANCH, STEP_UNLOCK } Step;

typedef struct {
    GuestCall call;
    const DivergedRestore *options;
    StorageSet *set;
    GuestFile *file;
    JsonObject *record;
    GPtrArray *volids, *kept; /* the original and present IDs of the set's volumes; borrowed */
    /* step; head: the VM's branch at that step; from: the node that had the VM; aside, position,
     * time: of the set that takes the present disks */
    JsonObject *journal;
} Restore;

static void
restore_clear(Restore *restore)
{
    storage_set_free(restore->set);
    guest_file_free(restore->file);
    g_clear_pointer(&restore->volids, g_ptr_array_unref);
    g_clear_pointer(&restore->kept, g_ptr_array_unref);
    g_clear_pointer(&restore->journal, json_object_unref);
    g_clear_pointer(&restore->record, json_object_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Restore, restore_clear)

G_GNUC_PRINTF(2, 3)
static void
log_line(const Restore *restore, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *line = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    restore->call.say(line, restore->call.data);
}

static bool
is_local(const Restore *restore, const char *node)
{
    return g_strcmp0(node, cfs_client_node(restore->call.cfs)) == 0;
}

static GuestSection *
main_section(const Restore *restore)
{
    return guest_config_main(restore->file->config);
}

static bool
has_restore_lock(const GuestFile *file)
{
    return g_strcmp0(guest_get(guest_config_main(file->config), "lock"), DIVERGED_RESTORE_LOCK)
           == 0;
}

static DataPosition
position_in(JsonObject *object)
{
    return data_position_parse(q_json_string(object, "position", NULL));
}

static bool
read_config(Restore *restore, const char *node, GError **error)
{
    guest_file_free(restore->file);
    restore->file = guest_file_read(restore->call.cfs, node, restore->call.vmid, error);
    return restore->file != NULL;
}

static bool
read_all(Restore *restore, GError **error)
{
    g_autofree char *node = guest_find_node(restore->call.cfs, restore->call.vmid, NULL);

    restore->record = diverged_read(restore->options->name, error);
    restore->set = restore->record != NULL ? storage_set_read(restore->call.cfs, error) : NULL;
    if (restore->set == NULL) {
        return false;
    }
    JsonArray *rows = q_json_array(restore->record, "volumes");
    restore->volids = g_ptr_array_new();
    restore->kept = g_ptr_array_new();
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        g_ptr_array_add(restore->volids, (gpointer)q_json_string(row, "volid", ""));
        g_ptr_array_add(restore->kept, (gpointer)q_json_string(row, "kept", ""));
    }
    return read_config(restore, node, error);
}

static bool
write_journal(Restore *restore, Step step, GError **error)
{
    g_autoptr(DataHistory) history =
        guest_branches_read(restore->call.cfs, restore->call.vmid, NULL, error);
    g_autoptr(JsonObject) members = json_object_new();

    if (history == NULL) {
        return false;
    }
    json_object_set_int_member(restore->journal, "step", step);
    json_object_set_int_member(restore->journal, "head", data_history_head(history));
    json_object_set_object_member(members, "restore", json_object_ref(restore->journal));
    return diverged_update(restore->options->name, members, error);
}

/* ------------------------------------------------------------------ checks */

static bool
check_stopped(const Restore *restore, GError **error)
{
    uint32_t vmid = restore->call.vmid;
    g_auto(GuestHa) ha = { 0 };
    g_autoptr(GPtrArray) runs = cfs_runs(restore->call.cfs, vmid, error);

    if (runs == NULL || !guest_ha_read(restore->call.cfs, vmid, &ha, error)) {
        return false;
    }
    const CfsRun *run = runs->len > 0 ? runs->pdata[0] : NULL;
    if (guest_running(vmid) || (run != NULL && !run->dead && !is_local(restore, run->node))) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "VM %u has not stopped on node '%s': shut it down first", vmid,
                           restore->file->node);
    }
    return !ha.managed || strcmp(ha.state, "started") != 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "HA would start VM %u: first run ha-manager set vm:%u --state stopped",
                          vmid, vmid);
}

/* The disks of an earlier VM with the same ID are set aside too, and may be another user's. */
static bool
check_origin(const Restore *restore, const DataHistory *history, GError **error)
{
    int64_t data_s = q_json_int(restore->record, "data_time", 0);
    int64_t time_s = data_s > 0 ? data_s : q_json_int(restore->record, "time", 0);
    bool is_known = data_history_has(history, position_in(restore->record).branch)
                    && time_s >= guest_created_s(main_section(restore));

    return is_known || restore->options->force
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "'%s' is not in the history of VM %u, and may be incomplete or of an "
                          "earlier VM: root can restore it with --force 1",
                          restore->options->name, restore->call.vmid);
}

static bool
check_set(const Restore *restore, GError **error)
{
    g_autoptr(GPtrArray) owned = guest_disks_owned(restore->file->config, restore->call.vmid);
    VolumeRelease release = { restore->set, restore->call.cfs, restore->call.vmid,
                              .others_only = true };

    for (guint i = 0; i < restore->kept->len; i++) {
        const char *kept = restore->kept->pdata[i];
        bool exists = false;

        if (!replica_find(restore->set, kept, &exists, error)) {
            return false;
        }
        if (!exists || q_strings_contain(owned, kept)) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "cannot restore '%s': its volume '%s' is %s", restore->options->name,
                               kept, exists ? "in the VM's configuration" : "missing");
        }
        if (damaged_is_image(restore->set, kept, NULL)) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "cannot restore '%s': its volume '%s' has damaged qcow2 metadata; "
                               "to try a repair, which can drop blocks: qemu-img check -r all "
                               "\"$(pvesm path %s)\"",
                               restore->options->name, kept, kept);
        }
    }
    return volume_release_check(&release, restore->kept, error)
           && volume_release_check(&release, restore->volids, error);
}

/* A local disk that is not replicated can stay only if the VM stays on its node. */
static bool
check_disks(const Restore *restore, GError **error)
{
    g_autoptr(GPtrArray) needed =
        replication_needed_volumes(restore->set, restore->file->config, restore->call.vmid,
                                   !is_local(restore, restore->file->node));

    for (guint i = 0; i < needed->len; i++) {
        const char *volid = needed->pdata[i];

        if (!q_strings_contain(restore->volids, volid) && !guest_volume_is_cloudinit(volid)) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "'%s' has no data for the disk '%s': detach that disk first",
                               restore->options->name, volid);
        }
    }
    return true;
}

/* The job reverses when the VM arrives, and its first run sets the disks aside that stay behind. */
static bool
check_move(const Restore *restore, GError **error)
{
    uint32_t vmid = restore->call.vmid;

    if (!restore->options->may_move) {
        return q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/vms/%u, VM.Migrate)",
                           vmid);
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(restore->call.cfs, error);
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == vmid && job->remove_job == NULL && is_local(restore, job->target)) {
            return true;
        }
    }
    return jobs != NULL
           && q_set_error(error, Q_ERROR_CONFLICT,
                          "VM %u has no replication job to node '%s': create one first", vmid,
                          cfs_client_node(restore->call.cfs));
}

static bool
check_new(const Restore *restore, const DataHistory *history, GError **error)
{
    bool is_template = guest_get_bool(main_section(restore), "template", false);

    if (q_json_bool(restore->record, "found", false)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the record of which disks '%s' holds was lost: export it, or attach "
                           "its volumes with qm set",
                           restore->options->name);
    }
    if (is_template || guest_get_bool(main_section(restore), "protection", false)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "cannot replace the disks of VM %u: it is %s",
                           restore->call.vmid, is_template ? "a template" : "protected");
    }
    return guest_file_check_lock(restore->file, false, error)
           && (is_local(restore, restore->file->node) || check_move(restore, error))
           && check_origin(restore, history, error) && check_set(restore, error)
           && check_disks(restore, error);
}

/* Whether a run has set volumes of the VM aside on this node since the set @name was made. */
static bool
has_later_set(const char *name)
{
    g_autoptr(JsonArray) records = diverged_list();

    for (guint i = 0; i < json_array_get_length(records); i++) {
        const char *other = q_json_string(json_array_get_object_element(records, i), "name", "");

        if (diverged_vmid(other) == diverged_vmid(name) && strverscmp(other, name) > 0) {
            return true;
        }
    }
    return false;
}

/* Only if the volumes are as the interrupted restore has left them. A failover removes the lock. */
static bool
can_continue(const Restore *restore, JsonObject *journal, const DataHistory *history)
{
    if (journal == NULL || !is_local(restore, restore->file->node)) {
        return false;
    }
    int64_t step = q_json_int(journal, "step", -1);
    bool same_head = q_json_int(journal, "head", -1) == data_history_head(history);
    if (step < STEP_PLAN || step > STEP_UNLOCK) {
        return false;
    }
    if (has_restore_lock(restore->file)) {
        return same_head || step == STEP_BRANCH;
    }
    return same_head && step > STEP_PLAN && guest_file_check_lock(restore->file, false, NULL)
           && !has_later_set(q_json_string(journal, "aside", ""));
}

/* ------------------------------------------------------------------ steps */

static bool
settle_replicas(const Restore *restore, GError **error)
{
    g_autoptr(GPtrArray) replicas = replica_list(restore->call.vmid);

    for (guint i = 0; i < replicas->len; i++) {
        if (!replica_settle(replicas->pdata[i], restore->set, error)) {
            return false;
        }
    }
    return true;
}

/* One update locks the VM and moves it to this node. No replica is received after it (S51). */
static bool
take_vm(Restore *restore, GError **error)
{
    uint32_t vmid = restore->call.vmid;
    g_autoptr(QFileLock) lock = replica_lock(vmid, LOCK_WAIT_MS, error);

    if (lock == NULL) {
        return q_prefix_error(error, "a replica of VM %u is being received: ", vmid);
    }
    if (!settle_replicas(restore, error)) {
        return false;
    }
    guest_set(main_section(restore), "lock", DIVERGED_RESTORE_LOCK);
    g_autofree char *text = guest_config_text(restore->file->config);
    g_autofree char *path = guest_file_path(cfs_client_node(restore->call.cfs), vmid);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, restore->file->path, restore->file->version);
    cfs_txn_if_mig(txn, vmid, NULL);
    if (!is_local(restore, restore->file->node)) {
        cfs_txn_if_dead(txn, vmid);
        cfs_txn_rename(txn, restore->file->path, path);
    }
    cfs_txn_write(txn, path, text);
    return cfs_txn_commit(restore->call.cfs, txn, NULL, error) && read_config(restore, NULL, error);
}

static bool
plan(Restore *restore, GError **error)
{
    uint32_t vmid = restore->call.vmid;
    int64_t time_s = q_clock_wall_s();
    g_autofree char *aside = diverged_name(vmid, time_s);
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    g_autofree char *position = data_position_text(own_disks_position(restore->call.cfs, vmid));

    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        time_s = replica->state != REPLICA_PROMOTED ? replica->now.time_s : time_s;
    }
    json_object_set_string_member(restore->journal, "aside", aside);
    json_object_set_string_member(restore->journal, "position", position);
    json_object_set_int_member(restore->journal, "time", time_s);
    return true;
}

static bool
set_volumes_aside(const Restore *restore, const GPtrArray *volids, GError **error)
{
    const char *aside = q_json_string(restore->journal, "aside", "");

    for (guint i = 0; i < volids->len; i++) {
        bool exists = false;

        if (!replica_find(restore->set, volids->pdata[i], &exists, error)
            || (exists
                && !diverged_keep_own(restore->set, restore->call.cfs, aside, volids->pdata[i],
                                      error))) {
            return false;
        }
    }
    return true;
}

/* Also forgets the replica: if HA moves the VM away after an interruption, a run must not take the
 * restored volumes for it. Its unfinished images must not pass for disks then. */
static bool
set_aside(Restore *restore, GError **error)
{
    const char *aside = q_json_string(restore->journal, "aside", "");
    g_autoptr(QFileLock) lock = replica_lock(restore->call.vmid, LOCK_WAIT_MS, error);
    g_autoptr(GPtrArray) replicas = replica_list(restore->call.vmid);

    if (lock == NULL || !set_volumes_aside(restore, restore->volids, error)) {
        return false;
    }
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (replica->state != REPLICA_PROMOTED
            && !set_volumes_aside(restore, replica->partial, error)) {
            return false;
        }
        replica_forget(replica->vmid, replica->job);
    }
    own_record_forget(restore->call.vmid);
    g_autoptr(JsonObject) record = diverged_read(aside, NULL); /* none if the disks were lost */
    return record == NULL
           || diverged_set_position(aside, position_in(restore->journal),
                                    q_json_int(restore->journal, "time", 0), error);
}

/* The configuration gets the volume's size, or the volume as an unused disk. */
static bool
configure_volume(Restore *restore, const char *volid, GError **error)
{
    GuestConfig *config = restore->file->config;
    g_autoptr(StorageVolume) volume = storage_volume_stat(restore->set, volid, error);
    g_autoptr(GPtrArray) images = guest_images(main_section(restore));
    g_autoptr(GPtrArray) owned = guest_disks_owned(config, restore->call.vmid);

    if (volume == NULL) {
        return false;
    }
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if (strcmp(image->volume, volid) == 0) {
            guest_volume_moved(config, image->key, volid, volume->size_bytes);
        }
    }
    if (!q_strings_contain(owned, volid) && !guest_volume_is_cloudinit(volid)) {
        log_line(restore, "WARN: the VM no longer has '%s': adding it as an unused disk", volid);
        guest_keep_volume(config, volid, restore->call.vmid);
    }
    return true;
}

static bool
place(Restore *restore, GError **error)
{
    VolumeRelease release = { restore->set, restore->call.cfs, restore->call.vmid,
                              .keeps_replicas = true };

    for (guint i = 0; i < restore->kept->len; i++) {
        const char *kept = restore->kept->pdata[i], *volid = restore->volids->pdata[i];
        bool exists = false;

        if (!replica_find(restore->set, kept, &exists, error)) {
            return false;
        }
        g_autofree char *placed = exists ? volume_release_rename(&release, kept, release.vmid,
                                                                 volume_own_name(volid), error)
                                         : g_strdup(volid);
        if (placed == NULL || !configure_volume(restore, volid, error)) {
            return false;
        }
    }
    return guest_file_write(restore->call.cfs, restore->file, error);
}

/* The VM can run without this, so a failure does not keep it locked. */
static void
reclaim_volumes(const Restore *restore)
{
    for (guint i = 0; i < restore->volids->len; i++) {
        g_autoptr(GError) error = NULL;

        if (!storage_fork_reclaim(restore->set, restore->volids->pdata[i], &error)) {
            log_line(restore, "WARN: %s", error->message);
        }
    }
}

/* A branch from the end of the head would make the previous disks older, and runs would overwrite
 * them. */
static bool
begin_branch(Restore *restore, GError **error)
{
    DataPosition from = position_in(restore->record);
    g_autoptr(DataHistory) history =
        guest_branches_read(restore->call.cfs, restore->call.vmid, NULL, error);

    if (history == NULL) {
        return false;
    }
    if (data_is_current(history, from)) {
        from = (DataPosition){ .branch = data_history_head(history), .extent = DATA_POINT };
    }
    return own_disks_replace(restore->call.cfs, restore->call.vmid, from, error);
}

static bool
run_steps(Restore *restore, GError **error)
{
    static bool (*const steps[])(Restore *, GError **) = {
        [STEP_PLAN] = plan,
        [STEP_SET_ASIDE] = set_aside,
        [STEP_PLACE] = place,
        [STEP_BRANCH] = begin_branch,
    };
    g_autoptr(GuestHold) hold = guest_hold_take(&restore->call, error);

    if (hold == NULL) {
        return false;
    }
    for (Step step = (Step)q_json_int(restore->journal, "step", 0); step < STEP_UNLOCK; step++) {
        if (!steps[step](restore, error) || !write_journal(restore, step + 1, error)) {
            return false;
        }
    }
    reclaim_volumes(restore);
    if (!read_config(restore, NULL, error)) {
        return false;
    }
    guest_set(main_section(restore), "lock", NULL);
    return guest_file_write(restore->call.cfs, restore->file, error)
           && diverged_forget(restore->options->name, error);
}

/* ------------------------------------------------------------------ afterwards */

static void
request_runs(const Restore *restore)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(restore->call.cfs, NULL);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid != restore->call.vmid) {
            continue;
        }
        replication_forget_ended(job->id);
        if (job->disabled || !replication_request_now(job->id, NULL)) {
            log_line(restore, "WARN: job %s does not run now: its target keeps the previous data",
                     job->id);
        }
    }
}

static void
log_result(const Restore *restore)
{
    const char *from = q_json_string(restore->journal, "from", "");
    const char *aside = q_json_string(restore->journal, "aside", "");
    g_autoptr(JsonObject) record = diverged_read(aside, NULL);
    g_autoptr(GPtrArray) images = guest_images(main_section(restore));

    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if (!q_strings_contain(restore->volids, image->volume)) {
            log_line(restore, "WARN: %s is not replicated, and keeps its present data", image->key);
        }
    }
    points_warn_missing(restore->set, restore->file->config,
                        &(Replica){ .vmid = restore->call.vmid,
                                    .now = { .volumes = restore->volids, .time_s = G_MAXINT64 } },
                        restore->call.say, restore->call.data);
    log_line(restore, "VM %u is on node '%s' with the data of %s", restore->call.vmid,
             restore->file->node, restore->options->name);
    if (record != NULL) {
        log_line(restore, "%s set aside as %s",
                 is_local(restore, from) ? "its previous disks were"
                                         : "the replica on this node was",
                 aside);
    }
    if (!is_local(restore, from)) {
        log_line(restore,
                 "its previous disks are on node '%s', where the next run sets them aside: see "
                 "pvesr copies %u",
                 from, restore->call.vmid);
    }
}

/* ------------------------------------------------------------------ after an interruption */

static bool
is_half_placed(JsonObject *record)
{
    JsonObject *journal = q_json_object(record, "restore");

    return journal != NULL && q_json_int(journal, "step", -1) == STEP_PLACE;
}

static bool
revert_set(const VolumeRelease *release, JsonObject *record, GError **error)
{
    JsonArray *rows = q_json_array(record, "volumes");
    g_autoptr(JsonObject) members = json_object_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *volid = q_json_string(row, "volid", ""), *kept = q_json_string(row, "kept", "");
        bool is_kept = false, is_placed = false;

        if (!replica_find(release->set, kept, &is_kept, error)
            || !replica_find(release->set, volid, &is_placed, error)) {
            return false;
        }
        if (is_kept || !is_placed) {
            continue;
        }
        g_autofree char *renamed =
            volume_release_rename(release, volid, release->vmid, volume_own_name(kept), error);
        if (renamed == NULL) {
            return false;
        }
    }
    json_object_set_null_member(members, "restore");
    return diverged_update(q_json_string(record, "name", ""), members, error);
}

bool
diverged_restore_revert(CfsClient *cfs, StorageSet *set, uint32_t vmid, GError **error)
{
    g_autoptr(JsonArray) records = diverged_list();

    for (guint i = 0; i < json_array_get_length(records); i++) {
        JsonObject *record = json_array_get_object_element(records, i);

        if (q_json_int(record, "vmid", 0) != vmid || !is_half_placed(record)) {
            continue;
        }
        /* The restore has removed these records, so a new one means that the volumes were used. */
        g_autoptr(GPtrArray) replicas = replica_list(vmid);
        g_autoptr(Replica) own = own_record_read(vmid);
        g_autofree char *node = guest_find_node(cfs, vmid, NULL);
        bool has_left = node != NULL && strcmp(node, cfs_client_node(cfs)) != 0;
        if (has_left && replicas->len == 0 && own == NULL
            && !revert_set(&(VolumeRelease){ set, cfs, vmid }, record, error)) {
            return q_prefix_error(error, "cannot revert the interrupted restore of '%s': ",
                                  q_json_string(record, "name", ""));
        }
    }
    return true;
}

static bool
begin(Restore *restore, GError **error)
{
    JsonObject *journal = q_json_object(restore->record, "restore");
    g_autoptr(DataHistory) history =
        guest_branches_read(restore->call.cfs, restore->call.vmid, NULL, error);

    if (history == NULL || !check_stopped(restore, error)) {
        return false;
    }
    if (can_continue(restore, journal, history)) {
        log_line(restore, "continuing an interrupted restore");
        restore->journal = json_object_ref(journal);
        return check_disks(restore, error);
    }
    if (is_half_placed(restore->record)) {
        g_autoptr(QFileLock) lock = replica_lock(restore->call.vmid, LOCK_WAIT_MS, error);

        if (lock == NULL
            || !diverged_restore_revert(restore->call.cfs, restore->set, restore->call.vmid,
                                        error)) {
            return false;
        }
    }
    restore->journal = q_json_with_string("from", restore->file->node);
    return check_new(restore, history, error) && write_journal(restore, STEP_PLAN, error);
}

bool
diverged_restore(const GuestCall *call, const DivergedRestore *options, GError **error)
{
    g_auto(Restore) restore = { .call = *call, .options = options };
    g_autoptr(Operation) operation = operation_begin(call, OPERATION_RESTORE_DIVERGED, error);

    /* No branch may begin before the disks are in place. */
    restore.call.replaces_disks = true;
    restore.call.begin_writes = NULL;
    if (operation == NULL || !read_all(&restore, error) || !begin(&restore, error)) {
        return false;
    }
    replica_end_session_receiver(call->vmid);
    if (!take_vm(&restore, error)) {
        return false;
    }
    if (!run_steps(&restore, error)) {
        return q_prefix_error(error,
                              "the restore of '%s' is incomplete, repeat it: ", options->name);
    }
    request_runs(&restore);
    log_result(&restore);
    return true;
}

bool
diverged_restore_check_idle(CfsClient *cfs, const char *name, GError **error)
{
    g_autoptr(JsonObject) record = diverged_read(name, error);
    bool has_begun = record != NULL && q_json_object(record, "restore") != NULL;
    g_autoptr(GuestFile) file =
        has_begun ? guest_file_read(cfs, NULL, diverged_vmid(name), NULL) : NULL;

    if (file != NULL && has_restore_lock(file)) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "'%s' is being restored: complete that with pvesr diverged restore",
                           name);
    }
    return record != NULL;
}
