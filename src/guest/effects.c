#include "guest/effects.h"
#include <string.h>
#include "firewall/store.h"
#include "guest/config/volume_claims.h"
#include "guest/core/volumes.h"
#include "guest/device/agent.h"
#include "guest/disk/clone.h"
#include "guest/disk/copy.h"
#include "guest/disk/disk_change.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/disk/pivot.h"
#include "guest/disk/plug.h"
#include "guest/disk/restore_graph.h"
#include "guest/disk/snapshot.h"
#include "guest/operation/stored.h"
#include "guest/power/start_task.h"
#include "guest/qemu/migration.h"
#include "guest/volume/disks.h"
#include "guest/volume/release.h"
#include "storage/core/volume_id.h"
#include "storage/partial.h"
#include "sys/clock.h"

enum {
    THAW_AGAIN_MS = 1500,
    THAW_FOR_S = 3600, /* the guest may have booted without an agent since */
};

/* ------------------------------------------------------------------ in QEMU */

static bool
check_quorum(const GuestCall *call, GError **error)
{
    return cfs_quorate(call->cfs, NULL) || q_set_error(error, Q_ERROR_NO_QUORUM, "no quorum");
}

static bool
cancel_stream(Qmp *qmp, GError **error)
{
    MigrationProgress progress = { 0 };

    if (!migrate_query(qmp, &progress, error)) {
        return false;
    }
    bool is_active = progress.qemu == MIGRATION_QEMU_ACTIVE
                     || progress.qemu == MIGRATION_QEMU_PRE_SWITCHOVER
                     || progress.qemu == MIGRATION_QEMU_DEVICE;
    migration_progress_clear(&progress);
    return !is_active || qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, error);
}

static bool
restore_run_state(const GuestCall *call, const Effect *effect, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);
    g_autofree char *status =
        qmp != NULL && (effect->kind != EFFECT_STREAMED || cancel_stream(qmp, error))
            ? qmp_status(qmp, QMP_COMMAND_MS, error)
            : NULL;
    unsigned steps = status != NULL ? effect_run_state_steps(effect, status) : 0;

    return status != NULL && ((steps & EFFECT_CONTINUE) == 0 || qmp_let_run(qmp, error))
           && ((steps & EFFECT_STOP) == 0 || qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, error));
}

static bool
resume(const Undo *undo, GError **error)
{
    /* The entry before this one has the VM's earlier status. */
    if (undo->effect->target != NULL) {
        if (!undo->is_own) {
            mirror_pivot_complete(undo->call, undo->effect);
        }
        return true;
    }
    bool switches =
        undo->effect->kind == EFFECT_PAUSED
        && operation_row_named(undo->effect->operation) == operation_row(OPERATION_LIVE_RESTORE);

    return ((!switches || restore_graph_settle(undo->call, error))
            && restore_run_state(undo->call, undo->effect, error))
           || q_prefix_error(error, "cannot resume it: ");
}

/* S49: the VM continues only if it is still this node's. Once hibernated, it does not at all. */
static bool
end_stream(const GuestCall *call, const Effect *effect, bool is_own, GError **error)
{
    /* A snapshot sends the memory to no other node, and its lock word is committed. */
    bool is_local = is_own && g_str_has_prefix(effect->operation, "snapshot");

    if (!is_local && !(check_quorum(call, error) && guest_suspend_settle(call, error))) {
        return false;
    }
    return !guest_running(call->vmid)
           || ((is_local || guest_check_recorded(call->cfs, call->vmid, error))
               && restore_run_state(call, effect, error));
}

static bool
undo_stream(const Undo *undo, GError **error)
{
    return end_stream(undo->call, undo->effect, undo->is_own, error)
           || q_prefix_error(error, "cannot resume it: ");
}

/* The entry stays until the agent has confirmed: one that is still freezing hears nothing. */
static bool
thaw(const Undo *undo, GError **error)
{
    const GuestCall *call = undo->call;
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonNode) thawed = qmp_agent(call->vmid, "guest-fsfreeze-thaw", NULL, true,
                                           undo->is_own ? GUEST_AGENT_MS : THAW_AGAIN_MS, &cause);

    if (thawed == NULL && q_clock_wall_s() - undo->effect->time_s > THAW_FOR_S) {
        guest_say(call, "WARN: VM %u may still be frozen: qm guest cmd %u fsfreeze-thaw",
                  call->vmid, call->vmid);
        return true;
    }
    return thawed != NULL
           || q_wrap_error(error, cause, Q_ERROR_UNREACHABLE,
                           "the file systems are thawed when the agent responds again: %s",
                           cause->message);
}

/* A QEMU that has never run is killed, unless it has the only copy of the VM's memory. */
static bool
undo_start(const Undo *undo, GError **error)
{
    const GuestCall *call = undo->call;
    g_autoptr(GuestFile) file =
        check_quorum(call, error) ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
    g_autofree char *status = file != NULL ? guest_qmp_status(call->vmid, NULL) : NULL;

    if (file == NULL || g_strcmp0(status, "running") == 0) {
        return file != NULL;
    }
    guest_say(call, "the start of VM %u was interrupted", call->vmid);
    if (g_strcmp0(status, "paused") != 0
        || g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "suspended") == 0) {
        return guest_kill(call, error);
    }
    return guest_check_recorded(call->cfs, call->vmid, error)
           && restore_run_state(call, &(Effect){ EFFECT_PAUSED, .subject = "running" }, error);
}

static bool
remove_filter(const Undo *undo, GError **error)
{
    const GuestCall *call = undo->call;
    const char *subject = undo->effect->subject;

    if (g_strcmp0(subject, MIRROR_MIGRATION) == 0) {
        return mirror_abort(call->vmid, MIRROR_MIGRATION "-", error)
               || q_prefix_error(error, "cannot remove the mirrors of a migration: ");
    }
    return live_release_all(
               call, g_strcmp0(subject, "backup") == 0 ? LIVE_BACKUP : LIVE_REPLICATION, error)
           || q_prefix_error(error, "cannot remove a copy-before-write filter: ");
}

static bool
end_mirror(const Undo *undo, GError **error)
{
    return guest_mirror_settle(undo->call, undo->effect, error)
           || q_prefix_error(error, "cannot end the copy of a disk: ");
}

static bool
complete_plug(const Undo *undo, GError **error)
{
    const char *drive = undo->effect->subject;

    return (check_quorum(undo->call, error) && guest_plug_complete(undo->call, drive, error))
           || q_prefix_error(error, "cannot complete the change of %s: ", drive);
}

/* ------------------------------------------------------------------ in a storage */

/* @volume: (out): its ID. Errors: Q_ERROR_NOT_FOUND: the entry's volume does not exist */
static bool
find_volume(const Undo *undo, char **volume, GError **error)
{
    const Effect *effect = undo->effect;
    int64_t size_bytes = 0, created = 0;

    *volume = effect->subject != NULL
                  ? stored_find_volume(undo->set, undo->call->vmid, effect->volume, error)
                  : g_strdup(effect->volume);
    if (*volume == NULL || (effect->number == 0 && effect->created == 0)) {
        return *volume != NULL;
    }
    if (!stored_identify(undo->set, *volume, &size_bytes, &created, error)) {
        return false;
    }
    if (!effect_identifies(effect, size_bytes, created)) {
        guest_say(undo->call,
                  "VM %u: keeping '%s': it is another volume than the one that an "
                  "interrupted operation has left",
                  undo->call->vmid, *volume);
        return q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' was replaced", *volume);
    }
    return true;
}

/* A disk that cannot be deleted is an unused disk again, so that the user sees it. */
static bool
keep_as_unused(const Undo *undo)
{
    const GuestCall *call = undo->call;
    g_autoptr(Operation) config = undo->is_here ? operation_try(call->vmid) : NULL;
    g_autoptr(GuestFile) file =
        config != NULL ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;

    if (file != NULL) {
        guest_keep_volume(file->config, undo->effect->volume, call->vmid);
    }
    return file != NULL && guest_file_write(call->cfs, file, NULL);
}

static bool
delete_volume(const Undo *undo, GError **error)
{
    const GuestCall *call = undo->call;
    bool is_new = undo->effect->kind == EFFECT_VOLUME_CREATED;
    VolumeRelease release = { .set = undo->set, .cfs = call->cfs, .vmid = call->vmid };
    g_autofree char *volume = NULL;
    g_autoptr(GError) cause = NULL;

    if (journal_mirrors_volume(undo->effect->volume)) {
        return q_set_error(error, Q_ERROR_BUSY, "QEMU may still write to '%s'",
                           undo->effect->volume);
    }
    if (find_volume(undo, &volume, &cause)) {
        g_autofree char *alias =
            undo->file != NULL ? guest_disk_named(undo->set, undo->file->config, volume, is_new)
                               : NULL;

        if (alias != NULL) {
            guest_say(call, "WARN: '%s' is not deleted: VM %u still uses it as '%s'", volume,
                      call->vmid, alias);
            return true;
        }
        /* A retry would delete it as soon as its new user detaches it. */
        if (is_new && !volume_release_check_one(&release, volume, &cause)
            && cause->code == Q_ERROR_BUSY) {
            guest_say(call, "WARN: VM %u: keeping a new volume: %s", call->vmid, cause->message);
            return true;
        }
        g_clear_error(&cause);
        if (volume_release_free(&release, volume, &cause) && is_new) {
            guest_say(call, "VM %u: deleted the unfinished volume '%s'", call->vmid, volume);
        }
    }
    if (cause == NULL || cause->code == Q_ERROR_NOT_FOUND) {
        return true;
    }
    if (!is_new && keep_as_unused(undo)) {
        guest_say(call, "WARN: could not remove disk '%s': %s", volume, cause->message);
        return true;
    }
    return q_wrap_error(error, cause, Q_ERROR_IO,
                        "cannot delete '%s' yet, retrying every minute: %s", undo->effect->volume,
                        cause->message);
}

static bool
report_volume(const Undo *undo, GError **error)
{
    const char *volume = undo->effect->volume;
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageVolume) stat = storage_volume_stat(undo->set, volume, &cause);
    g_autofree char *alias =
        undo->file != NULL ? guest_disk_named(undo->set, undo->file->config, volume, true) : NULL;

    return alias != NULL || (stat == NULL && cause->code == Q_ERROR_NOT_FOUND)
           || q_set_error(
               error, Q_ERROR_BUSY,
               "'%s' may be left over from a command that was interrupted%s: check it, "
               "then delete it with pvesm free, or attach it with qm rescan",
               volume, undo->effect->kind == EFFECT_VOLUME_REPORTED ? " before the upgrade" : "");
}

/* Another process deletes only a volume that the entry identifies. */
static bool
delete_dropped(const Undo *undo, GError **error)
{
    return undo->is_own || undo->effect->number != 0 || undo->effect->created != 0
               ? delete_volume(undo, error)
               : report_volume(undo, error);
}

static bool
delete_archive(const Undo *undo, GError **error)
{
    const Effect *effect = undo->effect;
    g_autofree char *storage = g_strndup(effect->volume, strcspn(effect->volume, ":"));

    return (effect->volume[0] == '/'
                ? storage_partial_remove_path(effect->volume, error)
                : storage_partial_remove(undo->set, storage, effect->subject, error))
           || q_prefix_error(error,
                             "cannot delete the partial archive '%s' yet, retrying every "
                             "minute: ",
                             effect->volume);
}

/* ------------------------------------------------------------------ in the configuration */

static bool
remove_vm(const Undo *undo, GError **error)
{
    const GuestCall *call = undo->call;
    g_autoptr(GPtrArray) effects = stored_read(call->cfs, call->vmid, NULL, error);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];

        if (effect->volume != NULL && g_str_equal(effect->node, undo->effect->node)) {
            return q_set_error(error, Q_ERROR_BUSY, "the incomplete VM still has '%s'",
                               effect->volume);
        }
    }
    cfs_txn_if_version(txn, undo->file->path, undo->file->version);
    cfs_txn_remove(txn, undo->file->path);
    if (effects == NULL || !fw_store_remove_guest(call->cfs, txn, call->vmid, error)
        || !guest_claims_remove_in(txn, call->cfs, call->vmid, error)
        || !operation_amend(call->cfs, txn, call->vmid, "", (OperationUpdate){ 0 }, NULL, error)
        || !cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error)) {
        return q_prefix_error(error, "cannot remove the incomplete VM: ");
    }
    guest_say(call, "removed the incomplete VM %u", call->vmid);
    return true;
}

static bool
unlock(const Undo *undo, GError **error)
{
    if (strcmp(undo->effect->subject, "suspending") == 0) {
        return guest_suspend_settle(undo->call, error);
    }
    guest_set(guest_config_main(undo->file->config), "lock", NULL);
    return guest_file_write(undo->call->cfs, undo->file, error)
           || q_prefix_error(error, "cannot remove the lock '%s': ", undo->effect->subject);
}

static bool
take_back(const Undo *undo, GError **error)
{
    const GuestCall *call = undo->call;
    const Effect *effect = undo->effect;
    uint32_t to = (uint32_t)effect->number;
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageVolume) there = storage_volume_stat(undo->set, effect->volume, &cause);

    if (there != NULL || cause->code != Q_ERROR_NOT_FOUND) {
        return there != NULL || q_propagate_error(error, &cause);
    }
    g_clear_error(&cause);
    /* The update that reassigns it may still be under way, but is conditional on the journal. */
    if (!stored_replace(call->cfs, call->vmid, effect->id, effect, error)) {
        return false;
    }
    g_autofree char *given = stored_find_volume(undo->set, to, effect->target, &cause);
    g_autofree char *node = given != NULL ? guest_find_node(call->cfs, to, NULL) : NULL;
    g_autoptr(GuestFile) taker = node != NULL ? guest_file_read(call->cfs, node, to, NULL) : NULL;
    g_autofree char *use = taker != NULL ? guest_volume_use(taker->config, given) : NULL;
    if (given == NULL) {
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    if (use != NULL) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "'%s' was renamed to '%s', which VM %u has attached since: remove the "
                           "missing disk from VM %u, then reassign the other if you want it back",
                           effect->volume, given, to, call->vmid);
    }
    VolumeRelease release = { .set = undo->set, .cfs = call->cfs, .vmid = to, .takes_back = true };
    g_autofree char *back =
        volume_release_rename(&release, given, call->vmid, volume_own_name(effect->volume), error);
    if (back == NULL) {
        return q_prefix_error(error, "cannot take '%s' back from VM %u: ", effect->volume, to);
    }
    guest_say(call, "VM %u: took '%s' back from VM %u", call->vmid, effect->volume, to);
    return true;
}

static bool
correct_size(const Undo *undo, GError **error)
{
    return guest_size_correct(undo->call, undo->set, undo->file, undo->effect->volume, error);
}

static bool
complete_conversion(const Undo *undo, GError **error)
{
    return guest_template_settle(undo->call, undo->set, undo->file, undo->effect, error);
}

static bool
delete_snapshot(const Undo *undo, GError **error)
{
    return guest_snapshot_delete_later(undo->call, undo->file, undo->effect->subject,
                                       undo->effect->volume, error);
}

static bool
report_rollback(const Undo *undo, GError **error)
{
    return q_set_error(error, Q_ERROR_BUSY,
                       "its disks may be partly rolled back, and it stays locked until "
                       "'qm rollback %u %s' succeeds",
                       undo->call->vmid, undo->effect->subject);
}

/* ------------------------------------------------------------------ the table */

/* clang-format off */
const UndoTable guest_effects = {
    .rows = {
        [EFFECT_STARTED]           = { .in_qemu    = undo_start },
        [EFFECT_PAUSED]            = { .in_qemu    = resume },
        [EFFECT_STREAMED]          = { .in_qemu    = undo_stream },
        [EFFECT_RESET]             = { .in_qemu    = resume },
        [EFFECT_FROZEN]            = { .in_qemu    = thaw },
        [EFFECT_FILTER]            = { .in_qemu    = remove_filter },
        [EFFECT_MIRROR]            = { .in_qemu    = end_mirror },
        [EFFECT_PLUGGED]           = { .in_qemu    = complete_plug },
        [EFFECT_VM_CREATED]        = { .in_config  = remove_vm },
        [EFFECT_LOCKED]            = { .in_config  = unlock },
        [EFFECT_VOLUME_CREATED]    = { .in_storage = delete_volume },
        [EFFECT_VOLUME_DROPPED]    = { .in_storage = delete_dropped },
        [EFFECT_VOLUME_RESIZED]    = { .in_config  = correct_size },
        [EFFECT_VOLUME_REASSIGNED] = { .in_config  = take_back },
        [EFFECT_VOLUME_CONVERTED]  = { .in_config  = complete_conversion },
        [EFFECT_VOLUME_REPORTED]   = { .in_storage = report_volume },
        [EFFECT_ROLLED_BACK]       = { .in_config  = report_rollback },
        [EFFECT_SNAPSHOT_DROPPED]  = { .in_config  = delete_snapshot },
        [EFFECT_ARCHIVE_BEGUN]     = { .in_storage = delete_archive },
    },
    .start_vm = guest_start_by_task, /* for EFFECT_REBOOT */
    .unlock_snapshot = guest_snapshot_unlock,
};
/* clang-format on */
