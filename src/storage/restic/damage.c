#include "storage/restic/damage.h"
#include <string.h>
#include "storage/restic/catalog.h"
#include "sys/log.h"
#include "task/task.h"

#define PROGRAM "restic-damage"

void
restic_period_extend(ResticPeriod *period, int64_t time_s)
{
    period->first_s = period->last_s != 0 ? MIN(period->first_s, time_s) : time_s;
    period->last_s = MAX(period->last_s, time_s);
}

static void
log_unrecorded(const ResticStore *store, const char *repository, const GError *error)
{
    q_warn("storage '%s': continuing without a record of the damage of '%s': %s", store->id,
           repository, error->message);
}

ResticVerification
restic_damage_recorded(const ResticStore *store, const char *repository)
{
    g_autoptr(JsonObject) state = restic_state_read(store->id, nullptr);

    return state != nullptr ? restic_state_verification(state, repository) : (ResticVerification){};
}

void
restic_damage_set_incomplete(const ResticStore *store, const char *repository, ResticPeriod period)
{
    ResticPeriod recorded = restic_damage_recorded(store, repository).incomplete;
    g_autoptr(GError) error = nullptr;

    if (recorded.first_s == period.first_s && recorded.last_s == period.last_s) {
        return;
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect(PROGRAM, &error);
    if (cfs == nullptr
        || !restic_state_record_incomplete(cfs, store->id, repository, period, &error)) {
        log_unrecorded(store, repository, error);
    }
}

/* The catalog's record reaches other clusters, and the cluster's needs no writable storage. */
static void
record_failure(ResticCatalog *catalog, const ResticEntry *entry)
{
    const ResticStore *store = catalog->repository->store;
    ResticVerification row = { .failed = true, .count = entry->verification.count };
    g_autoptr(GError) uncopied = nullptr, error = nullptr;

    g_strlcpy(row.upid, task_own_upid() != nullptr ? task_own_upid() : "", sizeof row.upid);
    bool is_copied = !store->read_only
                     && restic_catalog_record_failure(catalog, entry->text, row.upid, &uncopied);
    g_autoptr(CfsClient) cfs = cfs_client_connect(PROGRAM, &error);
    bool is_stored = cfs != nullptr
                     && restic_state_record_verification(cfs, store->id, entry->text, &row, &error);
    if (!is_stored && !is_copied) {
        log_unrecorded(store, entry->text, error);
    }
}

void
restic_damage_record(ResticStore *store, const char *repository, int64_t backup_s)
{
    g_autoptr(ResticCatalog) catalog = restic_catalog_open(store, nullptr);

    for (guint i = 0; catalog != nullptr && i < catalog->entries->len; i++) {
        const ResticEntry *entry = catalog->entries->pdata[i];
        ResticPeriod period = entry->verification.incomplete;

        if (strcmp(entry->text, repository) != 0 || entry->verification.failed) {
            continue;
        }
        if (backup_s == 0) {
            record_failure(catalog, entry);
        } else {
            restic_period_extend(&period, backup_s);
            restic_damage_set_incomplete(store, repository, period);
        }
    }
}
