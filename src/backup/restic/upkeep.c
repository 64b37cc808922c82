#include "backup/restic/upkeep.h"
#include <stdckdint.h>
#include <string.h>
#include <unistd.h>
#include "backup/restic/config_archives.h"
#include "backup/restic/task_log.h"
#include "storage/restic/command.h"
#include "storage/restic/shared_lock.h"
#include "sys/clock.h"
#include "sys/space.h"
#include "sys/stop.h"
#include "sys/wait.h"
#include "task/task.h"

enum {
    PARTS = 30,
    SMALL_BYTES = 1 << 30, /* a repository with less data in all its backups is read completely */
    IDLE_WAIT_MS = 10 * 60 * 1000,
    IDLE_POLL_MS = 1000,
};

typedef struct {
    const ResticUpkeep *options;
    ResticTaskLog log;
    ResticStore *store;
    ResticCatalog *catalog;
    bool is_stopped;
    bool has_write_failure;
} Run;

typedef bool (*Visit)(Run *run, const ResticEntry *entry, GError **error);

static void
run_clear(Run *run)
{
    restic_catalog_free(run->catalog);
    restic_store_free(run->store);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

static bool
run_begin(Run *run, const ResticUpkeep *options, GError **error)
{
    run->options = options;
    run->log = (ResticTaskLog){ options->say, options->warn, options->data };
    return restic_command_check_installed(error)
           && (run->store = restic_store_open(options->section, NULL, error)) != NULL
           && (run->catalog = restic_catalog_open(run->store, error)) != NULL;
}

/* restic needs an exclusive lock, and retries for minutes if it cannot write one. */
static bool
wait_until_idle(const Run *run, const ResticRepository *repository, GError **error)
{
    QWait wait = q_wait_begin(IDLE_WAIT_MS, IDLE_POLL_MS);

    for (bool is_first = true;; is_first = false) {
        g_autoptr(GError) cause = NULL;

        if (restic_lock_check_none(repository, &cause)) {
            g_autoptr(ResticLock) trial = restic_lock_take(repository, getpid(), error);

            return trial != NULL;
        }
        if (cause->code == Q_ERROR_BUSY && is_first) {
            restic_task_log(&run->log, RESTIC_INFO, "%s; waiting", cause->message);
        }
        if (cause->code != Q_ERROR_BUSY || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* A restic that is killed leaves its lock, which would hold up backups on other nodes. */
static bool
run_restic(Run *run, const ResticRepository *repository, const char *const *words, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (strcmp(words[0], "prune") == 0 && !restic_lock_check_clock(error)) {
        return false;
    }
    q_stop_hold();
    bool succeeded = restic_command_run(run->store, repository->name, words, NULL, &cause);
    if (!succeeded && !run->store->read_only) {
        (void)restic_lock_check_none(repository, NULL);
    }
    run->is_stopped = q_stop_take() || (!succeeded && cause->code == Q_ERROR_BUSY);
    q_stop_release();
    return succeeded || q_propagate_error(error, &cause);
}

/* Returns: the number of failures */
static guint
visit_entries(Run *run, Visit visit)
{
    const GPtrArray *entries = run->catalog->entries;
    guint failures = 0;

    for (guint i = 0; i < entries->len && !run->is_stopped; i++) {
        const ResticEntry *entry = entries->pdata[i];
        g_autoptr(GError) error = NULL;

        if (run->options->vmid != 0 && run->options->vmid != entry->name.vmid) {
            continue;
        }
        restic_task_log(&run->log, RESTIC_INFO, "repository %u of %u: '%s' (VM %u)", i + 1,
                        entries->len, entry->text, entry->name.vmid);
        if (!visit(run, entry, &error)) {
            restic_task_log(&run->log, RESTIC_INFO, "ERROR: %s", error->message);
            run->has_write_failure |= error->code == Q_ERROR_FULL || error->code == Q_ERROR_IO;
            failures++;
        }
    }
    return failures;
}

static bool
conclude(const Run *run, const char *what, guint failures, GError **error)
{
    if (run->is_stopped) {
        return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
    }
    return failures == 0
           || q_set_error(error, Q_ERROR_IO, "the %s of storage '%s' failed for %u %s", what,
                          run->store->id, failures, failures == 1 ? "repository" : "repositories");
}

/* ------------------------------------------------------------------ verification */

/* restic has one exit status for damage and for every other failure. */
static bool
reports_damage(const GError *error)
{
    return strstr(q_error_quote(error), "repository contains errors") != NULL
           || strstr(q_error_quote(error), "LoadIndex returned errors") != NULL;
}

/* @reading: restic's option. Errors: Q_ERROR_INVALID if the repository is damaged */
static bool
check(Run *run, const ResticRepository *repository, const char *reading, GError **error)
{
    g_autoptr(GError) unlocked = NULL, first = NULL, second = NULL, unreachable = NULL;
    bool locks = !run->store->read_only && wait_until_idle(run, repository, &unlocked);
    const char *const words[] = { "check", reading, locks ? NULL : "--no-lock", NULL };

    if (unlocked != NULL && unlocked->code == Q_ERROR_BUSY) {
        return q_propagate_error(error, &unlocked);
    }
    if (run_restic(run, repository, words, &first)) {
        return true;
    }
    if (!reports_damage(first) || run->is_stopped) {
        return q_propagate_error(error, &first);
    }
    /* An outage of the storage looks like damage, and the verdict is final. */
    if (run_restic(run, repository, words, &second)) {
        return true;
    }
    if (!restic_catalog_check_present(run->store, &unreachable)) {
        return q_wrap_error(error, unreachable, Q_ERROR_IO, "%s", unreachable->message);
    }
    return q_wrap_error(error, second, reports_damage(second) ? Q_ERROR_INVALID : Q_ERROR_IO, "%s",
                        second->message);
}

static bool
is_small(const GPtrArray *snapshots)
{
    uint64_t bytes = 0;

    for (guint i = 0; i < snapshots->len && bytes <= SMALL_BYTES; i++) {
        if (ckd_add(&bytes, bytes, restic_snapshot_number(snapshots->pdata[i], RESTIC_TAG_DATA))) {
            return false;
        }
    }
    return bytes <= SMALL_BYTES;
}

static bool
check_entry(Run *run, const ResticEntry *entry, GError **error)
{
    g_autoptr(ResticRepository) repository = restic_repository_open(run->store, entry->text, error);
    g_autoptr(GPtrArray) snapshots =
        repository != NULL ? restic_repository_snapshots(repository, error) : NULL;

    if (snapshots == NULL) {
        return false;
    }
    bool reads_all = run->options->full || is_small(snapshots);
    int part = (int)(entry->verification.count % PARTS) + 1;
    g_autofree char *subset = g_strdup_printf("--read-data-subset=%d/%d", part, PARTS);
    if (!check(run, repository, reads_all ? "--read-data" : subset, error)) {
        return false;
    }
    if (reads_all) {
        restic_task_log(&run->log, RESTIC_INFO,
                        "no errors in its structure and in all of its data");
    } else {
        restic_task_log(&run->log, RESTIC_INFO,
                        "no errors in its structure and in part %d of %d of its data", part, PARTS);
    }
    return true;
}

static bool
has_backups(const Run *run, const ResticEntry *entry)
{
    g_autoptr(ResticRepository) repository = restic_repository_open(run->store, entry->text, NULL);
    g_autoptr(GPtrArray) snapshots =
        repository != NULL ? restic_repository_snapshots(repository, NULL) : NULL;

    return snapshots != NULL && snapshots->len > 0;
}

static bool
recall_failure(const Run *run, const ResticEntry *entry, GError **error)
{
    if (!has_backups(run, entry)) {
        restic_task_log(&run->log, RESTIC_INFO,
                        "skipped: it has failed before, and holds no backup");
    } else if (restic_catalog_newest(run->catalog, entry->name.series) != entry) {
        restic_task_log(&run->log, RESTIC_WARNING,
                        "'%s' has failed before; delete its backups when you no longer need them",
                        entry->text);
    } else {
        return q_set_error(error, Q_ERROR_IO, "it has failed before: back up VM %u again",
                           entry->name.vmid);
    }
    return true;
}

static bool
verify_entry(Run *run, const ResticEntry *entry, GError **error)
{
    ResticVerification result = { .time_s = q_clock_wall_s(),
                                  .count = entry->verification.count + !run->options->full };
    g_autoptr(GError) cause = NULL, uncopied = NULL;

    if (entry->verification.failed) {
        return recall_failure(run, entry, error);
    }
    result.failed = !check_entry(run, entry, &cause);
    if (result.failed && !restic_repository_is_lost(cause)) {
        return q_propagate_error(error, &cause);
    }
    g_strlcpy(result.upid, task_own_upid() != NULL ? task_own_upid() : "", sizeof result.upid);
    if (result.failed && !run->store->read_only
        && !restic_catalog_record_failure(run->catalog, entry->text, result.upid, &uncopied)) {
        restic_task_log(&run->log, RESTIC_WARNING, "cannot record the failure in the catalog: %s",
                        uncopied->message);
    }
    if (!restic_state_record_verification(run->options->cfs, run->store->id, entry->text, &result,
                                          error)) {
        return q_prefix_error(
            error, "cannot record that it is %s: ", result.failed ? "damaged" : "intact");
    }
    return !result.failed
           || q_wrap_error(error, cause, Q_ERROR_IO,
                           "'%s' is damaged, and the next backup of VM %u begins a new "
                           "repository: %s",
                           entry->text, entry->name.vmid, cause->message);
}

static bool
has_vm(const Run *run, GError **error)
{
    for (guint i = 0; i < run->catalog->entries->len; i++) {
        if (((ResticEntry *)run->catalog->entries->pdata[i])->name.vmid == run->options->vmid) {
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' has no backup of VM %u",
                       run->store->id, run->options->vmid);
}

bool
restic_verify(const ResticUpkeep *upkeep, GError **error)
{
    g_auto(Run) run = { 0 };
    g_autoptr(GError) cause = NULL;

    if (!run_begin(&run, upkeep, error) || (upkeep->vmid != 0 && !has_vm(&run, error))) {
        return false;
    }
    guint failures = visit_entries(&run, verify_entry);
    if (upkeep->vmid == 0 && !run.is_stopped
        && !check(&run, run.catalog->repository, "--read-data", &cause)) {
        restic_task_log(&run.log, RESTIC_INFO, "ERROR: repository '" RESTIC_CATALOG "': %s",
                        cause->message);
        failures++;
    }
    return conclude(&run, "verification", failures, error);
}

/* ------------------------------------------------------------------ compaction */

static bool
compact_entry(Run *run, const ResticEntry *entry, GError **error)
{
    static const char *const thorough[] = { "prune", NULL };
    static const char *const frugal[] = { "prune", "--max-repack-size=0", NULL };
    g_autoptr(GError) cause = NULL;

    if (entry->verification.failed && has_backups(run, entry)) {
        restic_task_log(&run->log, RESTIC_INFO,
                        "skipped: pruning a damaged repository could lose more of it");
        return true;
    }
    g_autoptr(ResticRepository) repository =
        restic_repository_open(run->store, entry->text, &cause);
    if (repository == NULL) {
        return entry->verification.failed || q_propagate_error(error, &cause);
    }
    if (!wait_until_idle(run, repository, error)) {
        return false;
    }
    if (run->store->backend->sweep != NULL) {
        run->store->backend->sweep(run->store->backend, entry->text);
    }
    if (run_restic(run, repository, thorough, &cause)) {
        return true;
    }
    /* Repacking needs space, which a full storage lacks. */
    if (cause->code != Q_ERROR_IO || run->is_stopped
        || !run_restic(run, repository, frugal, NULL)) {
        return q_propagate_error(error, &cause);
    }
    restic_task_log(&run->log, RESTIC_WARNING, "'%s': only unused packs were deleted: %s",
                    entry->text, cause->message);
    return true;
}

/* Only the archives of the configuration leave unused data there. Returns: the failures */
static guint
compact_catalog(Run *run)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) archives =
        run->is_stopped ? NULL : restic_archives_list(run->catalog, NULL, &error);

    if (archives != NULL && archives->len > 0) {
        compact_entry(run, &(ResticEntry){ run->catalog->repository->name }, &error);
    }
    if (error != NULL) {
        restic_task_log(&run->log, RESTIC_INFO, "ERROR: repository '" RESTIC_CATALOG "': %s",
                        error->message);
    }
    return error != NULL;
}

bool
restic_compact(const ResticUpkeep *upkeep, GError **error)
{
    g_auto(Run) run = { 0 };

    if (!run_begin(&run, upkeep, error) || !restic_store_check_deletable(run.store, error)) {
        return false;
    }
    guint failures = visit_entries(&run, compact_entry);
    failures += compact_catalog(&run);
    if (failures > 0 && run.has_write_failure && run.store->location[0] == '/'
        && !q_space_check(run.store->location, 1, 0, NULL)) {
        restic_task_log(
            &run.log, RESTIC_WARNING,
            "a compaction writes a lock and an index before it deletes anything: free 100 MiB "
            "on the file system of '%s', but none of the storage's files, and run it again",
            run.store->location);
    }
    return conclude(&run, "compaction", failures, error)
           && restic_state_record_compaction(upkeep->cfs, run.store->id, q_clock_wall_s(), error);
}
