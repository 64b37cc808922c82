#include <string.h>
#include "cfs/queries.h"
#include "firewall/store.h"
#include "guest/clone.h"
#include "guest/core/snapshot.h"
#include "guest/core/volumes.h"
#include "guest/disk_change.h"
#include "guest/disks.h"
#include "guest/lifecycle_priv.h"
#include "guest/operation/operation_priv.h"
#include "guest/release.h"
#include "guest/snapshot.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/volume_id.h"

/* How each entry in /etc/pve is undone or completed. */

enum { DELETE_WAIT_MS = 10000, CONFLICT_TRIES = 5 };

typedef struct {
    const GuestCall *call;
    const Effect *effect;
    StorageSet *set;
    GuestFile *file; /* (nullable): on whichever node */
    bool is_here;
    bool is_own; /* the entry's operation undoes it itself */
} Undo;

/* ------------------------------------------------------------------ deleting a volume */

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

/* ------------------------------------------------------------------ the others */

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
undo_one(const Undo *undo, GError **error)
{
    const Effect *effect = undo->effect;

    switch (effect->kind) {
    case EFFECT_VOLUME_CREATED:
        return delete_volume(undo, error);
    case EFFECT_VOLUME_DROPPED:
        return undo->is_own || effect->number != 0 || effect->created != 0
                   ? delete_volume(undo, error)
                   : report_volume(undo, error);
    case EFFECT_VOLUME_REPORTED:
        return report_volume(undo, error);
    default:
        break;
    }
    /* The VM has left, and a replica has taken the place of the local volume. */
    if (!undo->is_here) {
        return true;
    }
    switch (effect->kind) {
    case EFFECT_VM_CREATED:
        return remove_vm(undo, error);
    case EFFECT_LOCKED:
        return unlock(undo, error);
    case EFFECT_VOLUME_RESIZED:
        return guest_size_correct(undo->call, undo->set, undo->file, effect->volume, error);
    case EFFECT_VOLUME_REASSIGNED:
        return take_back(undo, error);
    case EFFECT_VOLUME_CONVERTED:
        return guest_template_settle(undo->call, undo->set, undo->file, effect, error);
    case EFFECT_SNAPSHOT_DROPPED:
        return guest_snapshot_delete_later(undo->call, undo->file, effect->subject, effect->volume,
                                           error);
    case EFFECT_ROLLED_BACK:
        return q_set_error(error, Q_ERROR_BUSY,
                           "its disks may be partly rolled back, and it stays locked until "
                           "'qm rollback %u %s' succeeds",
                           undo->call->vmid, effect->subject);
    default:
        return true;
    }
}

/* ------------------------------------------------------------------ all entries */

/* Returns: false with an error. *@file stays NULL if there is no such VM. */
static bool
read_vm(const GuestCall *call, GuestFile **file, GError **error)
{
    g_autoptr(GError) cause = NULL;

    *file = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autofree char *node = *file == NULL ? guest_find_node(call->cfs, call->vmid, &cause) : NULL;
    if (node != NULL) {
        *file = guest_file_read(call->cfs, node, call->vmid, &cause);
    }
    return cause == NULL || q_propagate_error(error, &cause);
}

static bool
is_committed(const Undo *undo)
{
    g_autoptr(GPtrArray) named = guest_disks_owned(undo->file->config, undo->call->vmid);

    return effect_is_committed(undo->effect, NULL,
                               guest_get(guest_config_main(undo->file->config), "lock"), named);
}

/* The configuration is read first, and then the entry again: if that is still there, no update has
 * ended it, and a conditional write of the configuration cannot undo a later operation. */
static bool
process(const GuestCall *call, StorageSet *set, const Effect *listed, bool is_own, GError **error)
{
    const char *here = cfs_client_node(call->cfs);
    g_autoptr(GuestFile) file = NULL;
    g_autofree char *id =
        listed->volume != NULL ? g_strndup(listed->volume, strcspn(listed->volume, ":")) : NULL;
    const QSection *section = id != NULL ? storage_set_section(set, id, NULL) : NULL;
    bool is_local = section != NULL && !storage_section_is_shared(section);

    if (!read_vm(call, &file, error)) {
        return false;
    }
    /* Its storage, or the only node that could undo it, was removed from the cluster. */
    bool is_lost = (id != NULL && section == NULL)
                   || ((is_local || file == NULL) && cfs_node_is_removed(call->cfs, listed->node));
    if (!is_lost && !effect_is_for_node(listed, here, file != NULL ? file->node : NULL, is_local)) {
        return true;
    }
    g_autoptr(Operation) config =
        effect_is(listed, EFFECT_NEEDS_CONFIG) ? operation_try(call->vmid) : NULL;
    if (config == NULL && effect_is(listed, EFFECT_NEEDS_CONFIG)) {
        return true; /* the operation that has the lock has tried, and the node tries again */
    }
    g_clear_pointer(&file, guest_file_free);
    g_autoptr(GPtrArray) effects = (listed->kind != EFFECT_VOLUME_CREATED
                                    || stored_abandon(call->cfs, call->vmid, listed->volume, error))
                                           && read_vm(call, &file, error)
                                       ? stored_read(call->cfs, call->vmid, NULL, error)
                                       : NULL;
    Undo undo = { call, NULL, set, file, file != NULL && strcmp(file->node, here) == 0, is_own };
    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        if (strcmp(((const Effect *)effects->pdata[i])->id, listed->id) == 0) {
            undo.effect = effects->pdata[i];
        }
    }
    if (undo.effect == NULL) {
        return effects != NULL;
    }
    g_autoptr(GError) cause = NULL;
    bool is_over =
        (is_lost && listed->kind != EFFECT_ROLLED_BACK) || (file != NULL && is_committed(&undo));
    return (is_over || undo_one(&undo, error))
           && (stored_replace(call->cfs, call->vmid, listed->id, NULL, &cause)
               || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause));
}

/* An operation's helpers are gone, and its mirrors dealt with, when its journal is. */
static bool
is_due(const GuestCall *call, const Effect *effect, const char *owner, bool deletes)
{
    if (effect->kind == EFFECT_UNKNOWN || (!deletes && effect_is(effect, EFFECT_DELETES))) {
        return false;
    }
    return owner != NULL ? strcmp(effect->owner, owner) == 0
                         : !journal_is_alive(call->vmid, effect->owner, effect->volume != NULL);
}

bool
undo_stored(const GuestCall *call, const char *owner, bool deletes, GError **error)
{
    g_autoptr(GPtrArray) effects = stored_read(call->cfs, call->vmid, NULL, error);
    g_autoptr(StorageSet) set = NULL;
    g_autoptr(QFileLock) deleting = NULL;
    bool done = effects != NULL;

    for (guint i = done ? effects->len : 0; i-- > 0;) {
        const Effect *effect = effects->pdata[i];
        g_autoptr(GError) cause = NULL;

        if (!is_due(call, effect, owner, deletes)
            || (owner != NULL && effect->kind == EFFECT_ROLLED_BACK)) {
            continue;
        }
        /* Without quorum, this node's copy of /etc/pve may be old. */
        if (set == NULL && !cfs_quorate(call->cfs, NULL)) {
            return q_set_error(error, Q_ERROR_NO_QUORUM, "the cleanup waits for quorum");
        }
        /* One process deletes at a time: the name is free again once the entry is gone. */
        if ((set == NULL && (set = storage_set_read(call->cfs, error)) == NULL)
            || (deletes && deleting == NULL
                && (deleting = lock_named(call->vmid, "delete", DELETE_WAIT_MS, NULL)) == NULL
                && !q_set_error(error, Q_ERROR_BUSY, "an earlier volume is still being deleted"))) {
            return false;
        }
        for (int tries = 1; !process(call, set, effect, owner != NULL, &cause)
                            && cause->code == Q_ERROR_CONFLICT && tries < CONFLICT_TRIES;
             tries++) {
            g_clear_error(&cause);
        }
        if (cause != NULL && done) {
            done = q_propagate_error(error, &cause);
        }
    }
    return done;
}
