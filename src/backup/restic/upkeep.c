#include "backup/restic/upkeep.h"
#include <stdckdint.h>
#include <string.h>
#include <unistd.h>
#include "backup/restic/salvage.h"
#include "backup/restic/site.h"
#include "notify/notify.h"
#include "storage/backup.h"
#include "storage/config/backup_cluster.h"
#include "storage/restic/backups.h"
#include "storage/restic/command.h"
#include "storage/restic/completeness.h"
#include "sys/clock.h"
#include "sys/stop.h"
#include "sys/wait.h"
#include "task/task.h"

enum {
    PARTS = 30,
    DAY_S = 24 * 3600,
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
} Run;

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

static bool
run_restic(Run *run, const ResticRepository *repository, const char *const *words, GError **error)
{
    g_autoptr(GError) cause = NULL;

    q_stop_hold();
    bool succeeded = restic_command_run(run->store, repository->name, words, NULL, &cause);
    run->is_stopped = q_stop_take() || (!succeeded && cause->code == Q_ERROR_BUSY);
    q_stop_release();
    return succeeded || q_propagate_error(error, &cause);
}

/* restic has one exit status for damage and for every other failure. */
static bool
reports_damage(const GError *error)
{
    return strstr(q_error_quote(error), "repository contains errors") != NULL
           || strstr(q_error_quote(error), "LoadIndex returned errors") != NULL;
}

/* The shared lock keeps a prune away, and holds up no backup.
 * @lock: (out): NULL if the storage cannot be written */
static bool
lock_if_writable(const Run *run, const ResticRepository *repository, ResticLock **lock,
                 GError **error)
{
    QWait wait = q_wait_begin(IDLE_WAIT_MS, IDLE_POLL_MS);

    for (bool is_first = true; !run->store->read_only; is_first = false) {
        g_autoptr(GError) cause = nullptr;

        *lock = restic_lock_take(repository, getpid(), &cause);
        if (*lock != nullptr || cause->code != Q_ERROR_BUSY) {
            break;
        }
        if (is_first) {
            restic_task_log(&run->log, RESTIC_INFO, "%s; waiting", cause->message);
        }
        if (!q_wait_pause(&wait, nullptr)) {
            return q_propagate_error(error, &cause);
        }
    }
    return true;
}

/* The data that one verification reads. */
typedef struct {
    int first, count; /* of PARTS, from 0; the range wraps around */
} Share;

constexpr Share ALL_DATA = { 0, PARTS };

static uint32_t
parts_of(Share share)
{
    uint32_t parts = 0;

    for (int i = 0; i < share.count; i++) {
        parts |= UINT32_C(1) << (share.first + i) % PARTS;
    }
    return parts;
}

/* restic reads all data or one part, and the inventory the others.
 * Errors: Q_ERROR_INVALID if the repository is damaged */
static bool
check(Run *run, const ResticInventory *inventory, Share share, GError **error)
{
    const ResticRepository *repository = inventory->repository;
    bool reads_all = share.count == PARTS;
    g_autofree char *subset = g_strdup_printf("--read-data-subset=%d/%d", share.first + 1, PARTS);
    const char *const words[] = { "check", reads_all ? "--read-data" : subset, "--no-lock", NULL };
    g_autoptr(GError) first = NULL, second = NULL;

    if (run_restic(run, repository, words, &first)) {
        Share rest = { share.first + 1, reads_all ? 0 : share.count - 1 };

        return restic_inventory_read_packs(inventory, parts_of(rest), PARTS, error);
    }
    if (!reports_damage(first) || run->is_stopped) {
        return q_propagate_error(error, &first);
    }
    /* restic reports an outage, or a backup that is deleted meanwhile, as damage too. */
    if (!restic_inventory_read_packs(inventory, parts_of(share), PARTS, error)) {
        return false;
    }
    if (run_restic(run, repository, words, &second)) {
        return true;
    }
    return restic_inventory_check_present(repository, error)
           && q_wrap_error(error, second, reports_damage(second) ? Q_ERROR_INVALID : Q_ERROR_IO,
                           "%s", second->message);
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

/* A part for each day since the last verification, so that missed nights are made up. */
static Share
choose_share(const Run *run, const ResticVerification *last, const GPtrArray *snapshots)
{
    int64_t days = last->time_s != 0 ? (q_clock_wall_s() - last->time_s + DAY_S / 2) / DAY_S : 1;

    return run->options->full || last->failed || is_small(snapshots) || days >= PARTS
               ? ALL_DATA
               : (Share){ (int)(last->count % PARTS), (int)MAX(days, 1) };
}

static void
log_share(const Run *run, Share share)
{
    if (share.count == PARTS) {
        restic_task_log(&run->log, RESTIC_INFO,
                        "no errors in its structure and in all of its data");
    } else if (share.count == 1) {
        restic_task_log(&run->log, RESTIC_INFO,
                        "no errors in its structure and in part %d of %d of its data",
                        share.first + 1, PARTS);
    } else {
        restic_task_log(&run->log, RESTIC_INFO,
                        "no errors in its structure and in %d of %d parts of its data", share.count,
                        PARTS);
    }
}

/* @result: (inout): gets "count" and "incomplete". @newest_s: (out): the time of the last backup
 * Errors: Q_ERROR_INVALID if the repository is unfit for further backups */
static bool
check_entry(Run *run, const ResticEntry *entry, ResticVerification *result, int64_t *newest_s,
            GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(ResticRepository) repository =
        restic_catalog_open_repository(run->store, entry->text, &cause);
    g_autoptr(ResticLock) lock = nullptr;

    if (repository == nullptr) {
        return q_wrap_error(error, cause,
                            restic_repository_is_lost(cause) ? Q_ERROR_INVALID : Q_ERROR_IO, "%s",
                            cause->message);
    }
    if (!lock_if_writable(run, repository, &lock, error)) {
        return false;
    }
    g_autoptr(GPtrArray) snapshots = restic_backups_snapshots(repository, error);
    if (snapshots == nullptr) {
        return false;
    }
    g_autoptr(ResticInventory) inventory = restic_inventory_take(repository, lock, error);
    if (inventory == nullptr || !restic_inventory_check_sound(inventory, error)
        || !restic_examine_backups(inventory, snapshots, RESTIC_EXAMINE_ALL, &result->incomplete,
                                   error)) {
        return false;
    }
    if (inventory->loss != nullptr) {
        restic_task_log(&run->log, RESTIC_WARNING, "'%s' had %s: check the storage", entry->text,
                        inventory->loss);
    }
    Share share = choose_share(run, &entry->verification, snapshots);
    result->count += share.count % PARTS;
    if (result->incomplete.last_s != 0) { /* which fails `restic check` whatever the data is */
        *newest_s = ((const ResticSnapshot *)snapshots->pdata[snapshots->len - 1])->time_s;
        return restic_inventory_read_packs(inventory, parts_of(share), PARTS, error);
    }
    if (!check(run, inventory, share, error)) {
        return false;
    }
    log_share(run, share);
    return true;
}

/* The backups of a repository that is lost as a whole count until an administrator gives them up.
 * @is_empty: (out) */
static bool
find_empty(const Run *run, const ResticEntry *entry, bool *is_empty, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(ResticRepository) repository =
        restic_catalog_open_repository(run->store, entry->text, &cause);

    if (repository == nullptr) {
        *is_empty = entry->verification.is_empty || run->options->removes_damage
                    || run->store->append_only || run->store->read_only;
        return restic_repository_is_lost(cause) || q_propagate_error(error, &cause);
    }
    g_autoptr(GPtrArray) snapshots = restic_backups_snapshots(repository, error);
    *is_empty = snapshots != nullptr && snapshots->len == 0;
    return snapshots != nullptr && restic_inventory_check_present(repository, error);
}

/* @row: the cluster's record of @entry */
static bool
recall_failure(const Run *run, const ResticEntry *entry, ResticVerification row, GError **error)
{
    if (!find_empty(run, entry, &row.is_empty, error)
        || !restic_state_record_verification(run->options->cfs, run->store->id, entry->text, &row,
                                             error)) {
        return false;
    }
    if (row.is_empty) {
        restic_task_log(&run->log, RESTIC_INFO,
                        "skipped: it has failed before, and holds no backup");
    } else if (restic_catalog_newest(run->catalog, entry->name.series) != entry) {
        restic_task_log(&run->log, RESTIC_WARNING,
                        "'%s' has failed before; for the remedy, run: pvecm doctor", entry->text);
    } else {
        return q_set_error(error, Q_ERROR_IO, "it has failed before: back up VM %u again",
                           entry->name.vmid);
    }
    return true;
}

/* Only reading all data can clear a failure, and that takes too long for every night. */
static bool
deserves_another_check(const Run *run, const ResticEntry *entry)
{
    g_autoptr(ResticRepository) repository = restic_repository_open(run->store, entry->text, NULL);
    g_autoptr(GPtrArray) snapshots =
        repository != NULL ? restic_repository_snapshots(repository, NULL) : NULL;

    return snapshots != nullptr && snapshots->len > 0
           && (run->options->full || run->options->removes_damage || is_small(snapshots)
               || q_clock_wall_s() - entry->verification.read_s >= (int64_t)PARTS * DAY_S);
}

static bool
record_result(Run *run, const ResticEntry *entry, const ResticVerification *result, GError **error)
{
    g_autoptr(GError) uncopied = nullptr;

    if (!run->store->read_only
        && !(result->failed ? entry->has_failure
                                  || restic_catalog_record_failure(run->catalog, entry->text,
                                                                   result->upid, &uncopied)
                            : restic_catalog_clear_failure(run->catalog, entry, &uncopied))) {
        restic_task_log(&run->log, RESTIC_WARNING, "cannot record the result in the catalog: %s",
                        uncopied->message);
    }
    return restic_state_record_verification(run->options->cfs, run->store->id, entry->text, result,
                                            error)
           || q_prefix_error(
               error, "cannot record that it is %s: ", result->failed ? "damaged" : "intact");
}

/* A verification usually runs unattended. */
static void
notify_damage(const Run *run, const ResticEntry *entry, const char *text)
{
    g_autofree char *title = g_strdup_printf("Backups of VM %u on storage %s are damaged",
                                             entry->name.vmid, run->store->id);
    g_autoptr(NotifyEvent) event =
        notify_event_new("vzdump", cfs_client_node(run->options->cfs), NOTIFY_ERROR, title, text);
    g_autoptr(GError) error = nullptr;

    if (!notify_submit(event, &error)) {
        restic_task_log(&run->log, RESTIC_WARNING, "cannot queue the notification: %s",
                        error->message);
    }
}

static bool
report_incomplete(const Run *run, const ResticEntry *entry, ResticPeriod period, int64_t newest_s,
                  GError **error)
{
    const ResticPeriod *known = &entry->verification.incomplete;
    bool is_new = period.first_s < known->first_s || period.last_s > known->last_s;
    g_autofree char *which = restic_incomplete_text(run->store->id, entry->name.vmid, period);
    g_autofree char *text = g_strdup_printf(
        "'%s' is damaged: %s; %s", entry->text, which,
        period.last_s == newest_s ? "back the VM up again" : "for the remedy, run: pvecm doctor");

    if (is_new) {
        notify_damage(run, entry, text);
    } else if (period.last_s != newest_s) {
        restic_task_log(&run->log, RESTIC_WARNING, "%s", text);
        return true;
    }
    return q_set_error(error, Q_ERROR_IO, "%s", text);
}

static bool
verify_entry(Run *run, const ResticEntry *entry, GError **error)
{
    const ResticVerification *last = &entry->verification;
    ResticVerification result = { .time_s = q_clock_wall_s(), .count = last->count };
    g_autoptr(GError) cause = NULL;
    int64_t newest_s = 0;

    if (run->options->removes_damage) {
        g_autofree char *cluster = storage_backup_cluster(run->options->cfs, error);

        if (cluster == nullptr || !restic_salvage(run->store, entry, cluster, &run->log, error)) {
            return false;
        }
    }
    if (last->failed && !deserves_another_check(run, entry)) {
        return recall_failure(run, entry, *last, error);
    }
    result.failed = !check_entry(run, entry, &result, &newest_s, &cause);
    if (result.failed && cause->code != Q_ERROR_INVALID) {
        return q_propagate_error(error, &cause);
    }
    result.read_s = result.failed && last->failed ? result.time_s : 0;
    g_strlcpy(result.upid, task_own_upid() != NULL ? task_own_upid() : "", sizeof result.upid);
    if (!record_result(run, entry, &result, error)) {
        return false;
    }
    if (!result.failed) {
        return result.incomplete.last_s == 0
               || report_incomplete(run, entry, result.incomplete, newest_s, error);
    }
    if (last->failed
        && (last->time_s != 0
            || restic_catalog_newest(run->catalog, entry->name.series) != entry)) {
        return recall_failure(run, entry, result, error);
    }
    g_autofree char *text =
        g_strdup_printf("'%s' is damaged, and the next backup of VM %u begins a new repository: %s",
                        entry->text, entry->name.vmid, cause->message);
    notify_damage(run, entry, text);
    return q_wrap_error(error, cause, Q_ERROR_IO, "%s", text);
}

static bool
check_catalog(Run *run, GError **error)
{
    g_autoptr(ResticLock) lock = nullptr;

    if (!lock_if_writable(run, run->catalog->repository, &lock, error)) {
        return false;
    }
    g_autoptr(ResticInventory) inventory =
        restic_inventory_take(run->catalog->repository, lock, error);
    if (inventory != nullptr && inventory->loss != nullptr) {
        restic_task_log(&run->log, RESTIC_WARNING, "'" RESTIC_CATALOG "' had %s: check the storage",
                        inventory->loss);
    }
    return inventory != nullptr && check(run, inventory, ALL_DATA, error);
}

/* Returns: the number of failures */
static guint
verify_entries(Run *run)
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
        if (!verify_entry(run, entry, &error)) {
            restic_task_log(&run->log, RESTIC_INFO, "ERROR: %s", error->message);
            failures++;
        }
    }
    return failures;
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

/* Without its record, the backups of a repository are neither listed nor verified. */
static bool
restore_records(Run *run, GError **error)
{
    int count = run->store->read_only ? 0 : restic_site_restore_records(run->catalog, error);

    if (count > 0) {
        restic_task_log(&run->log, RESTIC_WARNING,
                        "'" RESTIC_CATALOG "' had lost %d of its records: check the storage",
                        count);
    }
    return count >= 0;
}

bool
restic_verify(const ResticUpkeep *upkeep, GError **error)
{
    g_auto(Run) run = { 0 };
    g_autoptr(GError) cause = NULL;

    if (!run_begin(&run, upkeep, error) || (upkeep->vmid != 0 && !has_vm(&run, error))
        || (upkeep->removes_damage && !restic_store_check_deletable(run.store, error))) {
        return false;
    }
    bool has_records = upkeep->vmid != 0 || restore_records(&run, &cause);
    guint failures = verify_entries(&run);
    if (!has_records || (upkeep->vmid == 0 && !run.is_stopped && !check_catalog(&run, &cause))) {
        restic_task_log(&run.log, RESTIC_INFO, "ERROR: repository '" RESTIC_CATALOG "': %s%s",
                        cause->message,
                        cause->code == Q_ERROR_INVALID
                            ? "; on the server, delete its empty files, run 'restic rebuild-index' "
                              "in it, and 'restic forget' each snapshot that 'restic check' names"
                            : "");
        failures++;
    }
    if (run.is_stopped) {
        return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
    }
    if (failures > 0) {
        return q_set_error(error, Q_ERROR_IO, "the verification of storage '%s' failed for %u %s",
                           run.store->id, failures, failures == 1 ? "repository" : "repositories");
    }
    return upkeep->vmid != 0
           || restic_state_store(upkeep->cfs, run.store->id, RESTIC_STATE_VERIFIED,
                                 q_json_node_int(q_clock_wall_s()), error);
}
