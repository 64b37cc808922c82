#pragma once
#include "backup/core/arrivals.h"
#include "runner/runner.h"
#include "storage/restic/backups.h"

/* What a storage shows of the clusters that back up to it. Only restic_site_record_destroyed()
 * writes to the storage. */

/** restic_site_own_name: (transfer full): this cluster, as the names of repositories have it */
char *restic_site_own_name(CfsClient *cfs);

/** restic_site_names: (transfer full) (element-type utf8): the clusters in @catalog, sorted */
GPtrArray *restic_site_names(const ResticCatalog *catalog);

bool restic_site_has(const char *cluster, const ResticName *name);

/** restic_site_describe: adds the tags for a recovery to a new backup, from "was-stopped", "period"
 *  and "identity" of the helper's @request. */
void restic_site_describe(ResticSnapshot *snapshot, JsonObject *request);

/** restic_site_record_backup: notes in /etc/pve that this cluster has backed up its VM @vmid. */
bool restic_site_record_backup(CfsClient *cfs, const QSection *section, uint32_t vmid,
                               GError **error) Q_MUST_CHECK;

/** restic_site_restore_records: restic_catalog_restore_records() for each of those VMs. */
int restic_site_restore_records(ResticCatalog *catalog, GError **error);

/** restic_site_record_destroyed: marks the repositories of those VMs that are destroyed, so that a
 *  recovery leaves them out. Their backups stay. */
bool restic_site_record_destroyed(CfsClient *cfs, const QSection *section,
                                  GError **error) Q_MUST_CHECK;

/** restic_site_observe: compares the snapshots of @cluster with the last observation, and stores a
 *  change in /etc/pve. @previous_s: as for arrivals_observe(). @watch: (out) */
bool restic_site_observe(CfsClient *cfs, const ResticCatalog *catalog, const char *cluster,
                         int64_t previous_s, ArrivalsWatch *watch, GError **error);

/** restic_site_read_locks: appends the dates of the shared locks of @entry to @locks (int64_t). */
bool restic_site_read_locks(const ResticCatalog *catalog, const ResticEntry *entry, GArray *locks,
                            GError **error);

extern const JobRow restic_site_watch_job; /* observes the read-only storages */
