#include "backup/restic/compaction.h"
#include <string.h>
#include <unistd.h>
#include "backup/restic/config_archives.h"
#include "backup/restic/salvage.h"
#include "base/plural.h"
#include "storage/files/folder.h"
#include "storage/restic/command.h"
#include "storage/restic/completeness.h"
#include "sys/clock.h"
#include "sys/space.h"
#include "sys/stop.h"
#include "sys/wait.h"

constexpr int64_t IDLE_WAIT_MS = 10 * 60 * 1000;
constexpr int64_t IDLE_POLL_MS = 1000;
constexpr uint64_t RESERVE_MAX_BYTES = 8 << 20;

/* ------------------------------------------------------------------ the reserve */

/* restic ignores this directory. */
static const ResticFile reserve_directory = { RESTIC_CATALOG, "reserve" };
static const ResticFile reserve_file = { RESTIC_CATALOG, "reserve", "space" };

static bool
is_full(const ResticStore *store)
{
    return store->location[0] == '/' && !q_space_check(store->location, 1, 0, nullptr);
}

/* Random, so that no file system compresses it. */
static GBytes *
filling(size_t size_bytes)
{
    g_autoptr(GRand) random = g_rand_new();
    size_t count = size_bytes / sizeof(guint32);
    guint32 *words = g_new(guint32, count);

    for (size_t i = 0; i < count; i++) {
        words[i] = g_rand_int(random);
    }
    return g_bytes_new_take(words, count * sizeof(guint32));
}

/* It is smaller than the space that backups leave free, so none of them takes it when released. */
void
restic_compaction_reserve(const QSection *section)
{
    g_autoptr(ResticStore) store = restic_store_open(section, nullptr, nullptr);
    StorageStatus status = {};

    if (store == nullptr || store->location[0] != '/'
        || !restic_store_check_deletable(store, nullptr)) {
        return;
    }
    g_autoptr(GPtrArray) names = store->backend->list(store->backend, reserve_directory, nullptr);
    if (names == nullptr
        || g_ptr_array_find_with_equal_func(names, reserve_file.name, g_str_equal, nullptr)) {
        return;
    }
    storage_folder_status_of(store->location, &status);
    uint64_t size_bytes = MIN(RESERVE_MAX_BYTES, q_space_reserve_bytes(status.total_bytes) / 2);
    storage_status_clear(&status);
    if (size_bytes > 0 && q_space_check(store->location, size_bytes, 0, nullptr)) {
        g_autoptr(GBytes) content = filling(size_bytes);

        Q_BEST_EFFORT(store->backend->save(store->backend, reserve_file, content, nullptr));
    }
}

/* ------------------------------------------------------------------ one repository */

typedef struct {
    ResticTaskLog log;
    ResticStore *store;
    ResticCatalog *catalog;
    bool skips_busy;
    bool is_stopped;
    guint compacted;
} Run;

static void
run_clear(Run *run)
{
    restic_catalog_free(run->catalog);
    restic_store_free(run->store);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

/* restic needs an exclusive lock, and retries for minutes if it cannot write one. Another node's
 * compaction is always waited for, as it frees the space that this one is after.
 * @is_idle: (out): false if the repository is to be skipped */
static bool
wait_until_idle(const Run *run, const ResticRepository *repository, bool *is_idle, GError **error)
{
    QWait wait = q_wait_begin(IDLE_WAIT_MS, IDLE_POLL_MS);

    for (bool is_first = true;; is_first = false) {
        g_autoptr(GError) cause = nullptr;

        *is_idle = restic_lock_check_none(repository, &cause);
        if (*is_idle || (run->skips_busy && cause->code == Q_ERROR_BUSY)) {
            g_clear_error(&cause);
            g_autoptr(ResticLock) trial = restic_lock_take(repository, getpid(), &cause);

            if (trial != nullptr) {
                return true;
            }
        }
        if (cause->code == Q_ERROR_BUSY && is_first) {
            restic_task_log(&run->log, RESTIC_INFO, "%s; waiting", cause->message);
        }
        if (cause->code != Q_ERROR_BUSY || !q_wait_pause(&wait, nullptr)) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* A restic that is killed leaves its lock, which would hold up backups on other nodes. */
static bool
prune(Run *run, const ResticRepository *repository, bool repacks, GError **error)
{
    const char *const words[] = { "prune", repacks ? nullptr : "--max-repack-size=0", nullptr };
    g_autoptr(GError) cause = nullptr;

    if (!restic_lock_check_clock(error)) {
        return false;
    }
    q_stop_hold();
    bool succeeded = restic_command_run(run->store, repository->name, words, nullptr, &cause);
    if (!succeeded) {
        (void)restic_lock_check_none(repository, nullptr);
    }
    run->is_stopped = q_stop_take() || (!succeeded && cause->code == Q_ERROR_BUSY);
    q_stop_release();
    run->compacted += succeeded;
    return succeeded || q_propagate_error(error, &cause);
}

/* Repacking needs space, so on a full storage the unused packs are deleted first. */
static bool
compact(Run *run, const ResticRepository *repository, GError **error)
{
    g_autoptr(GError) cause = nullptr;

    if (is_full(run->store)) {
        if (!prune(run, repository, false, error)) {
            return false;
        }
        if (is_full(run->store)) {
            restic_task_log(&run->log, RESTIC_INFO,
                            "only unused packs were deleted: there is no space for repacking");
            return true;
        }
    }
    if (prune(run, repository, true, &cause)) {
        return true;
    }
    if (cause->code != Q_ERROR_IO || run->is_stopped || !prune(run, repository, false, nullptr)) {
        return q_propagate_error(error, &cause);
    }
    restic_task_log(&run->log, RESTIC_WARNING, "'%s': only unused packs were deleted: %s",
                    repository->name, cause->message);
    return true;
}

/* restic refuses to prune a repository that has lost a file. @cause: (inout): of that failure */
static bool
compact_after_repair(Run *run, const ResticRepository *repository, uint32_t vmid, GError **cause,
                     GError **error)
{
    ResticPeriod incomplete = {};
    g_autoptr(ResticInventory) inventory =
        restic_examine_repository(repository, getpid(), &incomplete, nullptr);

    if (incomplete.last_s != 0) {
        g_autofree char *text = restic_incomplete_text(run->store->id, vmid, incomplete);
        g_autofree char *command = restic_salvage_command(run->store->id, vmid);

        return q_set_error(
            error, Q_ERROR_IO,
            "cannot compact '%s': %s. Back the VM up, then delete what stays damaged: %s",
            repository->name, text, command);
    }
    bool is_repaired =
        inventory != nullptr && (inventory->loss != nullptr || inventory->adopted_packs > 0);
    g_clear_pointer(&inventory, restic_inventory_free);
    return is_repaired ? compact(run, repository, error) : q_propagate_error(error, cause);
}

static bool
has_backups(const ResticRepository *repository)
{
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(repository, nullptr);

    return snapshots == nullptr || snapshots->len > 0;
}

static bool
compact_entry(Run *run, const ResticEntry *entry, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(ResticRepository) repository =
        restic_repository_open(run->store, entry->text, &cause);
    bool is_idle = false;

    if (repository == nullptr) {
        return entry->verification.failed || q_propagate_error(error, &cause);
    }
    if (entry->verification.failed && has_backups(repository)) {
        g_autofree char *command = restic_salvage_command(run->store->id, entry->name.vmid);

        restic_task_log(&run->log, RESTIC_INFO,
                        "skipped: pruning a damaged repository could lose more of it. Back the VM "
                        "up, then delete what is damaged: %s",
                        command);
        return true;
    }
    if (!wait_until_idle(run, repository, &is_idle, error)) {
        return false;
    }
    if (!is_idle) {
        restic_task_log(&run->log, RESTIC_INFO, "skipped: it is in use");
        return true;
    }
    if (run->store->backend->sweep != nullptr) {
        run->store->backend->sweep(run->store->backend, entry->text);
    }
    if (compact(run, repository, &cause)) {
        return true;
    }
    return cause->code == Q_ERROR_IO && entry->name.vmid != 0 && !run->is_stopped
               ? compact_after_repair(run, repository, entry->name.vmid, &cause, error)
               : q_propagate_error(error, &cause);
}

/* ------------------------------------------------------------------ the storage */

/* @entries: ResticEntry; loses those that were compacted */
static void
compact_entries(Run *run, GPtrArray *entries)
{
    g_autoptr(GPtrArray) all = g_ptr_array_copy(entries, nullptr, nullptr);

    for (guint i = 0; i < all->len && !run->is_stopped; i++) {
        const ResticEntry *entry = all->pdata[i];
        g_autoptr(GError) error = nullptr;

        restic_task_log(&run->log, RESTIC_INFO, "repository %u of %u: '%s' (VM %u)", i + 1,
                        all->len, entry->text, entry->name.vmid);
        if (compact_entry(run, entry, &error)) {
            g_ptr_array_remove(entries, (gpointer)entry);
        } else {
            restic_task_log(&run->log, RESTIC_INFO, "ERROR: %s", error->message);
        }
    }
}

/* Only the archives of the configuration leave unused data there. Returns: the failures */
static guint
compact_catalog(Run *run)
{
    g_autoptr(GError) error = nullptr;
    g_autoptr(GPtrArray) archives =
        run->is_stopped ? nullptr : restic_archives_list(run->catalog, nullptr, &error);

    if (archives != nullptr && archives->len > 0) {
        compact_entry(run, &(ResticEntry){ run->catalog->repository->name }, &error);
    }
    if (error != nullptr) {
        restic_task_log(&run->log, RESTIC_INFO, "ERROR: repository '" RESTIC_CATALOG "': %s",
                        error->message);
    }
    return error != nullptr;
}

/* Returns: the number of failures */
static guint
compact_all(Run *run)
{
    g_autoptr(GPtrArray) left = g_ptr_array_new();
    bool was_full = is_full(run->store);

    if (was_full) {
        Q_BEST_EFFORT(run->store->backend->remove(run->store->backend, reserve_file, nullptr));
    }
    g_ptr_array_extend(left, run->catalog->entries, nullptr, nullptr);
    compact_entries(run, left);
    if (was_full && left->len > 0 && run->compacted > 0 && !run->is_stopped) {
        restic_task_log(&run->log, RESTIC_INFO, "retrying with the space that is free now");
        compact_entries(run, left);
    }
    return left->len + compact_catalog(run);
}

static bool
compact_storage(const ResticUpkeep *upkeep, bool skips_busy, GError **error)
{
    g_auto(Run) run = { { upkeep->say, upkeep->warn, upkeep->data }, .skips_busy = skips_busy };

    if (!restic_command_check_installed(error)
        || (run.store = restic_store_open(upkeep->section, nullptr, error)) == nullptr
        || (run.catalog = restic_catalog_open(run.store, error)) == nullptr
        || !restic_store_check_deletable(run.store, error)) {
        return false;
    }
    guint failures = compact_all(&run);
    if (run.is_stopped) {
        return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
    }
    restic_compaction_reserve(upkeep->section);
    if (failures > 0 && is_full(run.store)) {
        restic_task_log(
            &run.log, RESTIC_WARNING,
            "a compaction writes a lock and an index before it deletes anything: free 100 MiB "
            "on the file system of '%s', but none of the storage's files, and run it again",
            run.store->location);
    }
    return failures == 0
           || q_set_error(error, Q_ERROR_IO, "the compaction of storage '%s' failed for %u %s",
                          run.store->id, failures,
                          q_plural(failures, "repository", "repositories"));
}

bool
restic_compaction_run(const ResticUpkeep *upkeep, GError **error)
{
    return compact_storage(upkeep, false, error)
           && restic_state_record_compaction(upkeep->cfs, q_section_id(upkeep->section),
                                             q_clock_wall_s(), error);
}

bool
restic_compaction_reclaim(const ResticUpkeep *upkeep, GError **error)
{
    return compact_storage(upkeep, true, error);
}
