#include "backup/restic/sync.h"
#include <string.h>
#include <unistd.h>
#include "backup/restic/config_archives.h"
#include "backup/restic/task_log.h"
#include "storage/restic/command.h"
#include "storage/restic/completeness.h"
#include "storage/restic/damage.h"
#include "storage/restic/kept.h"
#include "sys/clock.h"
#include "sys/wait.h"

enum { LOCK_WAIT_MS = 10 * 60 * 1000, LOCK_POLL_MS = 1000 };

typedef struct {
    const ResticSync *options;
    ResticTaskLog log;
    ResticStore *source_store, *target_store;
    ResticCatalog *source, *target;
    StoragePrune retention; /* of the target */
    guint copied, failures;
    bool is_stopped;
} Run;

static void
run_clear(Run *run)
{
    restic_catalog_free(run->source);
    restic_catalog_free(run->target);
    restic_store_free(run->source_store);
    restic_store_free(run->target_store);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

/* ------------------------------------------------------------------ one repository */

typedef struct {
    ResticRepository *repository;
    ResticLock *lock;     /* (nullable) */
    GPtrArray *snapshots; /* one for each backup */
} Side;

static void
side_clear(Side *side)
{
    g_clear_pointer(&side->snapshots, g_ptr_array_unref);
    restic_lock_release(side->lock);
    restic_repository_free(side->repository);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Side, side_clear)

static bool
side_lock(const Run *run, Side *side, GError **error)
{
    QWait wait = q_wait_begin(LOCK_WAIT_MS, LOCK_POLL_MS);

    for (bool is_first = true;; is_first = false) {
        g_autoptr(GError) cause = NULL;

        side->lock = restic_lock_take(side->repository, getpid(), &cause);
        if (side->lock != NULL) {
            return true;
        }
        if (cause->code != Q_ERROR_BUSY || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &cause);
        }
        if (is_first) {
            restic_task_log(&run->log, RESTIC_INFO, "%s; waiting", cause->message);
        }
    }
}

static bool
side_read(Side *side, GError **error)
{
    g_clear_pointer(&side->snapshots, g_ptr_array_unref);
    side->snapshots = restic_backups_snapshots(side->repository, error);
    return side->snapshots != NULL;
}

/* Returns: (nullable): the snapshot of the same backup as @other */
static ResticSnapshot *
side_find(const Side *side, const ResticSnapshot *other)
{
    for (guint i = 0; i < side->snapshots->len; i++) {
        ResticSnapshot *snapshot = side->snapshots->pdata[i];

        if (restic_snapshot_is_same(snapshot, other)) {
            return snapshot;
        }
    }
    return NULL;
}

static bool
update_tags(const Run *run, const Side *source, const Side *target, GError **error)
{
    bool may_delete = !run->target_store->append_only;

    for (guint i = 0; i < source->snapshots->len; i++) {
        const ResticSnapshot *original = source->snapshots->pdata[i];
        ResticSnapshot *copy = side_find(target, original);

        if (copy == NULL || !restic_snapshot_adopt_tags(copy, original, may_delete)) {
            continue;
        }
        if (!restic_repository_save_snapshot(target->repository, copy, error)
            || (may_delete
                && !restic_repository_remove(target->repository, "snapshots", &copy->id, error))) {
            return false;
        }
        g_autofree char *time = restic_time_text(copy->time_s);
        restic_task_log(&run->log, RESTIC_INFO,
                        "updated the notes and the protection of the backup of %s", time);
    }
    return true;
}

/* Leaves out what the target's retention would delete at once.
 * Returns: (transfer container): newest first, because a copy may be interrupted */
static GPtrArray *
missing_snapshots(const Run *run, const Side *source, const Side *target)
{
    GPtrArray *missing = g_ptr_array_new();
    g_autoptr(GPtrArray) all = g_ptr_array_new();

    for (guint i = source->snapshots->len; i > 0; i--) {
        if (side_find(target, source->snapshots->pdata[i - 1]) == NULL) {
            g_ptr_array_add(missing, source->snapshots->pdata[i - 1]);
        }
    }
    g_ptr_array_extend(all, missing, NULL, NULL);
    g_ptr_array_extend(all, target->snapshots, NULL, NULL);
    g_autoptr(GPtrArray) expired = restic_snapshots_expired(&run->retention, all, q_clock_wall_s());
    for (guint i = 0; i < expired->len; i++) {
        g_ptr_array_remove(missing, expired->pdata[i]);
    }
    return missing;
}

/* The source's retention may have deleted a backup in the meantime. */
static bool
count_copies(Run *run, const Side *source, Side *target, const GPtrArray *wanted, GError **error)
{
    g_auto(Side) now = { .snapshots = restic_backups_snapshots(source->repository, error) };

    if (now.snapshots == NULL || !side_read(target, error)) {
        return false;
    }
    for (guint i = 0; i < wanted->len; i++) {
        const ResticSnapshot *original = wanted->pdata[i], *copy = side_find(target, original);
        g_autofree char *time = restic_time_text(original->time_s);

        if (copy != NULL) {
            run->copied++;
        } else if (side_find(&now, original) != NULL) {
            return q_set_error(error, Q_ERROR_IO, "the backup of %s was not copied: try again",
                               time);
        }
    }
    return true;
}

static bool
copy_missing(Run *run, const Side *source, Side *target, GError **error)
{
    g_autoptr(GPtrArray) missing = missing_snapshots(run, source, target);
    g_autoptr(GError) cause = NULL;

    if (missing->len == 0) {
        restic_task_log(&run->log, RESTIC_INFO, "nothing to copy");
        return true;
    }
    restic_task_log(&run->log, RESTIC_INFO, "copying %u of %u backups", missing->len,
                    source->snapshots->len);
    if (!restic_copy(&run->options->copy, source->repository, target->repository, missing,
                     &cause)) {
        run->is_stopped = cause->code == Q_ERROR_BUSY;
        /* restic has no code for a wrong MAC. Only the source's packs are decrypted. */
        if (strstr(q_error_quote(cause), "ciphertext verification failed") != nullptr) {
            restic_damage_record(run->source_store, source->repository->name, 0);
            return q_wrap_error(error, cause, Q_ERROR_IO,
                                "repository '%s' of storage '%s' is damaged: back up its VM again",
                                source->repository->name, run->source_store->id);
        }
        return q_propagate_error(error, &cause);
    }
    return count_copies(run, source, target, missing, error);
}

static bool
has_owner_of(const Side *side, const ResticSnapshot *snapshot)
{
    StorageOwner wanted = restic_snapshot_owner(snapshot);

    for (guint i = side->snapshots->len; i > 0; i--) {
        StorageOwner owner = restic_snapshot_owner(side->snapshots->pdata[i - 1]);

        if (storage_owner_equal(&owner, &wanted)) {
            return true;
        }
    }
    return false;
}

/* Only copies expire: a job that writes to the target directly has a retention of its own. */
static bool
is_expired_copy(const GPtrArray *expired, const Side *source, const ResticBackup *backup)
{
    for (guint i = 0; i < expired->len; i++) {
        const ResticSnapshot *snapshot = expired->pdata[i];

        /* Not by its ID, which has changed if its tags were just updated. */
        if (snapshot->time_s == backup->volume.ctime_s
            && strcmp(restic_snapshot_suffix(snapshot).text, backup->suffix.text) == 0) {
            return has_owner_of(source, snapshot);
        }
    }
    return false;
}

static bool
apply_retention(const Run *run, const ResticEntry *entry, const Side *source, const Side *target,
                GError **error)
{
    g_autoptr(GPtrArray) expired =
        restic_snapshots_expired(&run->retention, target->snapshots, q_clock_wall_s());
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    g_autoptr(GPtrArray) marks = g_ptr_array_new_with_free_func(g_free);

    if (expired->len > 0 && !restic_backups_list(run->target, entry->name.vmid, volumes, error)) {
        return false;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i]);
        StorageBackup mark = { .volid = backup->volume.volid,
                               .mark =
                                   is_expired_copy(expired, source, backup) ? "remove" : "keep" };

        g_ptr_array_add(marks, g_memdup2(&mark, sizeof mark));
    }
    if (!restic_kept_check(run->target_store, volumes, marks, error)) {
        return false;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i]);

        if (strcmp(((const StorageBackup *)marks->pdata[i])->mark, "remove") != 0) {
            continue;
        }
        if (!restic_backup_forget(run->target_store, backup, error)) {
            return false;
        }
        restic_task_log(&run->log, RESTIC_INFO, "removing backup '%s'", backup->volume.volid);
    }
    return true;
}

static bool
skip_damaged(const Run *run, const ResticEntry *entry, GError **error)
{
    if (restic_catalog_newest(run->source, entry->name.series) != entry) {
        restic_task_log(&run->log, RESTIC_INFO, "skipped: it is damaged, and has a successor");
        return true;
    }
    if (restic_catalog_destroyed_s(run->source, entry->name.series) != 0) {
        restic_task_log(&run->log, RESTIC_WARNING,
                        "'%s' is skipped: it is damaged, and its VM was destroyed", entry->text);
        return true;
    }
    return q_set_error(error, Q_ERROR_IO, "it is missing or damaged: back up VM %u again",
                       entry->name.vmid);
}

/* Without the source's lock, a prune can make the copy fail, but never change its data. */
static bool
open_source(const Run *run, const ResticEntry *entry, Side *source, GError **error)
{
    g_autoptr(GError) cause = NULL;

    source->repository = restic_repository_open(run->source_store, entry->text, &cause);
    if (source->repository == NULL) {
        return restic_repository_is_lost(cause) || q_propagate_error(error, &cause);
    }
    if (!run->source_store->read_only && !entry->verification.failed
        && !side_lock(run, source, &cause) && cause->code == Q_ERROR_BUSY) {
        return q_propagate_error(error, &cause);
    }
    return side_read(source, error);
}

/* `restic copy` would fail on them. */
static void
drop_incomplete(const Run *run, const ResticEntry *entry, Side *source)
{
    for (guint i = source->snapshots->len; i > 0; i--) {
        int64_t time_s = ((const ResticSnapshot *)source->snapshots->pdata[i - 1])->time_s;

        if (restic_verification_of(&entry->verification, time_s).failed) {
            g_autofree char *time = restic_time_text(time_s);

            restic_task_log(&run->log, RESTIC_WARNING,
                            "the backup of %s is skipped: it may lack data", time);
            g_ptr_array_remove_index(source->snapshots, i - 1);
        }
    }
}

/* `restic copy` trusts the target's index, and never completes a backup that is already there.
 * Errors: Q_ERROR_INVALID if the repository is damaged */
static bool
check_target(const Side *target, GError **error)
{
    g_autoptr(ResticInventory) inventory =
        restic_inventory_take(target->repository, target->lock, error);
    ResticPeriod incomplete;

    return inventory != nullptr && restic_inventory_check_sound(inventory, error)
           && restic_examine_backups(inventory, target->snapshots, RESTIC_EXAMINE_NEWEST,
                                     &incomplete, error)
           && (incomplete.last_s == 0
               || q_set_error(error, Q_ERROR_INVALID, "backups in repository '%s' lack data",
                              target->repository->name));
}

static bool
enter_target(const Run *run, const ResticEntry *entry, Side *target, GError **error)
{
    target->repository = restic_catalog_target(run->target, &entry->name, error);
    return target->repository != nullptr && side_lock(run, target, error)
           && side_read(target, error) && check_target(target, error);
}

/* With the damage recorded, the catalog names a new repository, which gets all backups. */
static bool
open_target(Run *run, const ResticEntry *entry, Side *target, GError **error)
{
    g_autoptr(GError) cause = nullptr;

    if (enter_target(run, entry, target, &cause)) {
        return true;
    }
    if (target->snapshots == nullptr || cause->code != Q_ERROR_INVALID) {
        return q_propagate_error(error, &cause);
    }
    restic_task_log(&run->log, RESTIC_WARNING, "storage '%s': %s; beginning a new repository",
                    run->target_store->id, cause->message);
    restic_damage_record(run->target_store, target->repository->name, 0);
    side_clear(target);
    *target = (Side){};
    ResticCatalog *catalog = restic_catalog_open(run->target_store, error);
    if (catalog == nullptr) {
        return false;
    }
    restic_catalog_free(run->target);
    run->target = catalog;
    return enter_target(run, entry, target, error);
}

static bool
sync_entry(Run *run, const ResticEntry *entry, GError **error)
{
    g_auto(Side) source = { 0 }, target = { 0 };
    g_autoptr(GError) unpruned = NULL;

    if (!open_source(run, entry, &source, error)) {
        return q_prefix_error(error, "storage '%s': ", run->source_store->id);
    }
    if (source.repository != NULL && source.snapshots->len == 0) {
        restic_task_log(&run->log, RESTIC_INFO, "nothing to copy");
        return true;
    }
    if (source.repository == NULL || entry->verification.failed) {
        return skip_damaged(run, entry, error);
    }
    drop_incomplete(run, entry, &source);
    if (!open_target(run, entry, &target, error) || !update_tags(run, &source, &target, error)) {
        return q_prefix_error(error, "storage '%s': ", run->target_store->id);
    }
    if (!copy_missing(run, &source, &target, error)) {
        return false;
    }
    if (!apply_retention(run, entry, &source, &target, &unpruned)) {
        restic_task_log(&run->log, RESTIC_WARNING, "cannot prune older backups: %s",
                        unpruned->message);
    }
    return true;
}

/* ------------------------------------------------------------------ the storages */

static bool
open_storage(const QSection *section, ResticStore **store, ResticCatalog **catalog, GError **error)
{
    *store = restic_store_open(section, NULL, error);
    *catalog = *store != NULL ? restic_catalog_open(*store, error) : NULL;
    return *catalog != NULL || q_prefix_error(error, "storage '%s': ", q_section_id(section));
}

static bool
run_begin(Run *run, const ResticSync *sync, GError **error)
{
    run->options = sync;
    run->log = (ResticTaskLog){ sync->copy.say, sync->warn, sync->copy.data };
    if (!restic_command_check_installed(error)
        || !open_storage(sync->source, &run->source_store, &run->source, error)
        || !open_storage(sync->target, &run->target_store, &run->target, error)
        || !restic_store_check_writable(run->target_store, error)) {
        return false;
    }
    if (restic_id_equal(&run->source->repository->config.id, &run->target->repository->config.id)
        && strcmp(run->source_store->location, run->target_store->location) == 0) {
        return q_set_error(error, Q_ERROR_INVALID, "storages '%s' and '%s' are the same place",
                           run->source_store->id, run->target_store->id);
    }
    return run->target_store->append_only
           || storage_prune_parse(q_section_get(sync->target, "prune-backups", "keep-all=1"),
                                  &run->retention, error);
}

static void
count_failure(Run *run, const GError *error)
{
    restic_task_log(&run->log, RESTIC_INFO, "ERROR: %s", error->message);
    run->failures++;
}

/* Returns: the number of repositories that were selected */
static guint
sync_entries(Run *run)
{
    const GPtrArray *entries = run->source->entries;
    guint selected = 0;

    for (guint i = 0; i < entries->len && !run->is_stopped; i++) {
        const ResticEntry *entry = entries->pdata[i];
        g_autoptr(GError) error = NULL;

        if (run->options->vmid != 0 && run->options->vmid != entry->name.vmid) {
            continue;
        }
        selected++;
        restic_task_log(&run->log, RESTIC_INFO, "repository %u of %u: '%s' (VM %u)", i + 1,
                        entries->len, entry->text, entry->name.vmid);
        if (!sync_entry(run, entry, &error)) {
            count_failure(run, error);
        }
    }
    return selected;
}

/* Also for VMs that are not selected: a destroyed VM is in no job. */
static bool
copy_destructions(const Run *run, GError **error)
{
    for (guint i = 0; i < run->source->entries->len; i++) {
        const ResticEntry *entry = run->source->entries->pdata[i];
        const ResticEntry *copy = restic_catalog_newest(run->target, entry->name.series);
        int64_t destroyed_s = restic_catalog_destroyed_s(run->source, entry->name.series);

        if (copy != NULL && copy->destroyed_s != destroyed_s
            && restic_catalog_newest(run->source, entry->name.series) == entry
            && !restic_catalog_record_destroyed(run->target, copy->text, destroyed_s, error)) {
            return false;
        }
    }
    return true;
}

static bool
copy_archives(Run *run, GError **error)
{
    g_autoptr(GError) refusal = NULL;

    if (restic_archives_check_known(run->target, &refusal)) {
        return restic_archives_copy(&run->options->copy, run->source, run->target, error);
    }
    g_autoptr(GPtrArray) archives = restic_archives_list(run->source, NULL, error);
    if (archives != NULL && archives->len > 0) {
        restic_task_log(&run->log, RESTIC_WARNING, "the cluster's configuration is not copied: %s",
                        refusal->message);
    }
    return archives != NULL;
}

static void
sync_catalog(Run *run)
{
    g_autoptr(GError) error = NULL;

    if (!copy_destructions(run, &error)
        || (run->options->with_config && !copy_archives(run, &error))) {
        q_prefix_error(&error, "repository '" RESTIC_CATALOG "': ");
        count_failure(run, error);
    }
}

bool
restic_sync(const ResticSync *sync, GError **error)
{
    g_auto(Run) run = { 0 };

    if (!run_begin(&run, sync, error)) {
        return false;
    }
    if (sync_entries(&run) == 0 && sync->vmid != 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' has no backup of VM %u",
                           run.source_store->id, sync->vmid);
    }
    if (run.is_stopped) {
        return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
    }
    sync_catalog(&run);
    restic_task_log(&run.log, RESTIC_INFO, "copied %u %s to storage '%s'", run.copied,
                    run.copied == 1 ? "backup" : "backups", run.target_store->id);
    return run.failures == 0
           || q_set_error(error, Q_ERROR_IO, "the sync to storage '%s' failed for %u %s",
                          run.target_store->id, run.failures,
                          run.failures == 1 ? "repository" : "repositories");
}
