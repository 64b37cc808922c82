#pragma once
#include "backup/restic/copy.h"
#include "storage/core/prune.h"
#include "storage/restic/catalog.h"

/*
 * The archives of `pvecm backup` in a storage's catalog. Each is a snapshot of one file, with the
 * cluster's name as its host. They are not volumes, so no user of the storage can read them.
 */

#define RESTIC_ARCHIVE_TAG "config"
#define RESTIC_ARCHIVE_FILE "pvecm-backup.tar"

/** restic_archives_list: (transfer full) (element-type ResticSnapshot): oldest first.
 *  @cluster: NULL: of all clusters */
GPtrArray *restic_archives_list(const ResticCatalog *catalog, const char *cluster, GError **error);
const char *restic_archive_cluster(const ResticSnapshot *archive);

/** restic_archives_add: @path: of the tar archive. @job: (nullable) */
bool restic_archives_add(const ResticCatalog *catalog, const char *cluster, const char *job,
                         const char *path, GError **error) Q_MUST_CHECK;

/** restic_archives_prune: not those of another cluster with this name. It does nothing on an
 *  append-only storage. */
bool restic_archives_prune(const ResticCatalog *catalog, const char *cluster, const char *job,
                           const StoragePrune *prune, GError **error);

bool restic_archives_fetch(const ResticCatalog *catalog, const ResticSnapshot *archive, int fd,
                           GError **error) Q_MUST_CHECK;

/** restic_archives_copy: the newest archive of each cluster. */
bool restic_archives_copy(const ResticCopy *options, const ResticCatalog *source,
                          const ResticCatalog *target, GError **error);

/* An archive has the cluster's keys, and a storage's administrator can give its ID to another
 * repository. A job therefore writes only to a catalog whose master key root has approved. */
bool restic_archives_approve(CfsClient *cfs, const ResticCatalog *catalog,
                             GError **error) Q_MUST_CHECK;
[[nodiscard]] bool restic_archives_check_approved(const ResticCatalog *catalog, GError **error);

/* For a command of root, it is enough that root has added the storage with this master key. */
ResticIdText restic_archives_key_digest(const ResticCatalog *catalog);
bool restic_archives_record_added(CfsClient *cfs, const char *storage, const ResticIdText *digest,
                                  GError **error);
[[nodiscard]] bool restic_archives_check_known(const ResticCatalog *catalog, GError **error);
