#include <string.h>
#include "cfs/client/queries.h"
#include "guest/core/volumes.h"
#include "guest/operation/operation_priv.h"
#include "guest/operation/write.h"
#include "storage/core/storage_cfg.h"

/* When, and by which node, an entry in /etc/pve is undone or completed. */

enum { DELETE_WAIT_MS = 10000, CONFLICT_TRIES = 5 };

static bool
undo_one(const Undo *undo, GError **error)
{
    if (!undo_check_table(undo->call, error)) {
        return false;
    }
    const UndoRow *row = &undo->call->undo->rows[undo->effect->kind];
    if (row->in_storage != NULL) {
        return row->in_storage(undo, error);
    }
    /* If the VM has left, a replica has taken the place of the local volume. */
    return row->in_config == NULL || !undo->is_here || row->in_config(undo, error);
}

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
        listed->volume != NULL && listed->volume[0] != '/' /* an archive in a dumpdir */
            ? g_strndup(listed->volume, strcspn(listed->volume, ":"))
            : NULL;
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
    Undo undo = { call, NULL, is_own, set, file, file != NULL && strcmp(file->node, here) == 0 };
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

        /* A backup leaves its target, which may hang, to its helper process. */
        if (!is_due(call, effect, owner, deletes)
            || (owner != NULL
                && (effect->kind == EFFECT_ROLLED_BACK || effect->kind == EFFECT_ARCHIVE_BEGUN))) {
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
