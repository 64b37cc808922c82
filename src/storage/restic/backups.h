#pragma once
#include "storage/core/prune.h"
#include "storage/plugins/plugin.h"
#include "storage/restic/catalog.h"

/* The backups of a storage as volumes: listing, notes, protection, deletion and retention. */

#define RESTIC_FORMAT "restic"

/* Every StorageVolume of the format RESTIC_FORMAT is one of these. */
typedef struct {
    StorageVolume volume; /* first, so that storage_volume_free() frees all of it */
    ResticName name;      /* of its repository */
    ResticId snapshot;
    ResticSuffix suffix; /* in its volume ID only if another backup would have the same */
    StorageOwner owner;
    ResticVerification verification; /* its time is 0 unless it covers this backup */
    bool is_suspect;                 /* core/comparison.h */
    bool was_stopped;                /* these three: see the tags in core/snapshot.h */
    int64_t period_s, written_s;
    char uuid[37]; /* of the VM, in lower case; "" if it has none */
} ResticBackup;

extern const StoragePlugin storage_restic;

const ResticBackup *restic_backup_of(const StorageVolume *volume); /* NULL for another format */

StorageOwner restic_snapshot_owner(const ResticSnapshot *snapshot);

/** restic_backups_list: appends StorageVolume. A repository that is missing, damaged or has another
 *  password is logged and left out. Of several backups with one VM ID and time, only this cluster's
 *  keeps the name without a suffix. @vmid: 0: all */
bool restic_backups_list(const ResticCatalog *catalog, uint32_t vmid, GPtrArray *volumes,
                         GError **error);

/** restic_backup_find: (transfer full). @name: "backup/vm/…". Errors: Q_ERROR_NOT_FOUND */
StorageVolume *restic_backup_find(const ResticCatalog *catalog, const char *name, GError **error);

/** restic_backups_snapshots: as restic_repository_snapshots(), with one for each backup. An
 *  interrupted change of tags, or one on an append-only storage, leaves several. */
GPtrArray *restic_backups_snapshots(const ResticRepository *repository, GError **error);

/** restic_snapshots_expired: (transfer container): those of @snapshots that @prune removes */
GPtrArray *restic_snapshots_expired(const StoragePrune *prune, const GPtrArray *snapshots,
                                    int64_t now_s);

/** restic_backup_forget: refuses a protected one. Its data stays until the next compaction. */
bool restic_backup_forget(ResticStore *store, const ResticBackup *backup, GError **error);

/** restic_backup_set_tag: @value: as for restic_snapshot_set_tag() */
bool restic_backup_set_tag(const QSection *section, const char *name, const char *tag,
                           const char *value, GError **error);

/** restic_backups_mark: as storage_prune(), for each series by itself: a VM never displaces the
 *  backups of an earlier one with the same ID. VMs without a creation time share a series, and
 *  differ by their UUID.
 *  Returns: (transfer full) (element-type StorageBackup): they borrow from @volumes */
GPtrArray *restic_backups_mark(const StoragePrune *prune, const GPtrArray *volumes, int64_t now_s);
