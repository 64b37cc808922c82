#pragma once
#include "storage/restic/core/name.h"
#include "storage/restic/repository.h"
#include "storage/restic/shared_lock.h"
#include "storage/restic/state.h"

/* The repository "catalog" names the others, because a REST server cannot list them. Each record is
 * an empty snapshot with tags, so an append-only storage accepts it. */

typedef struct {
    char *text; /* of @name */
    ResticName name;
    ResticVerification verification;
    int64_t destroyed_s; /* when its cluster found the VM destroyed; 0: it has not */
    bool has_failure;    /* the catalog has a record of a failure that is not cleared */
    ResticId failure;    /* that record */
} ResticEntry;

typedef struct {
    ResticRepository *repository;
    GPtrArray *entries; /* ResticEntry, by series and rising generation */
    bool has_tree;
    ResticId tree; /* of the records */
} ResticCatalog;

/** restic_catalog_check_present: needs no password. Errors: Q_ERROR_NOT_FOUND, and the backend's */
[[nodiscard]] bool restic_catalog_check_present(const ResticStore *store, GError **error);

/** restic_catalog_create: runs `restic init`. */
bool restic_catalog_create(ResticStore *store, GError **error);

/** restic_catalog_open: @store: must outlive the result. Errors: never Q_ERROR_NOT_FOUND */
ResticCatalog *restic_catalog_open(ResticStore *store, GError **error);
void restic_catalog_free(ResticCatalog *catalog);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticCatalog, restic_catalog_free)

/** restic_catalog_newest: (nullable): the last repository of @series */
const ResticEntry *restic_catalog_newest(const ResticCatalog *catalog, const char *series);

/** restic_catalog_open_repository: as restic_repository_open(), but the repository counts as lost
 *  only if it cannot be opened while the storage is present. */
ResticRepository *restic_catalog_open_repository(ResticStore *store, const char *name,
                                                 GError **error);

/** restic_catalog_target: the repository for the next backup of the VM whose first one is @first.
 *  It is a new one if the last has failed verification or is lost (B7). */
ResticRepository *restic_catalog_target(ResticCatalog *catalog, const ResticName *first,
                                        GError **error);

/** restic_catalog_restore_records: records those repositories of @series that have backups, but
 *  whose record is lost. Returns: their number, or -1 */
int restic_catalog_restore_records(ResticCatalog *catalog, const char *series, GError **error);

/** restic_catalog_lock: the shared lock. Waits a minute for a check or a prune. */
ResticLock *restic_catalog_lock(const ResticCatalog *catalog, GError **error);

bool restic_catalog_record_failure(ResticCatalog *catalog, const char *repository, const char *upid,
                                   GError **error);

/** restic_catalog_clear_failure: of @entry. A failure that was recorded later stays. */
bool restic_catalog_clear_failure(ResticCatalog *catalog, const ResticEntry *entry, GError **error);

/** restic_catalog_record_destroyed: @time_s: 0 withdraws the record */
bool restic_catalog_record_destroyed(ResticCatalog *catalog, const char *repository, int64_t time_s,
                                     GError **error);

/** restic_catalog_destroyed_s: as in ResticEntry, for all repositories of @series */
int64_t restic_catalog_destroyed_s(const ResticCatalog *catalog, const char *series);
