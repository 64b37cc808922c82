#pragma once
#include "storage/plugins/plugin.h"
#include "storage/zfs/zfs_cache.h"
#include "sys/process.h"

/* What the files zfspool*.c share. @name is a volume's, @what a dataset or a snapshot. */

/* For every zvol that is created: the host's kernel does not read the guest's partition table. */
#define ZFS_NO_PARTITIONS "volmode=dev"
#define ZFS_LABEL_PROPERTY "quorate:position" /* label.h */
#define ZFS_STAGE_ROOM "quorate-stage"
#define ZFS_PARKING ZFS_STAGE_ROOM "/held"

const char *zfs_pool(const QSection *section);
char *zfs_dataset(const QSection *section, const char *name);
/** zfs_get: (transfer full): name -> (property -> value), of @what and, if @children, of its child
 *  datasets and its own snapshots. It may hold more than was asked for. */
GHashTable *zfs_get(const char *what, const char *properties, bool children, GError **error);
/** zfs_get_existing: as zfs_get(), for those of the NULL-terminated @names that exist.
 *  Errors: Q_ERROR_IO if the storage's own dataset is missing, so that nothing is known of them */
GHashTable *zfs_get_existing(const QSection *section, const char *const *names,
                             const char *properties, GError **error);
/** zfs_get_if_known: as zfs_get() with @children; empty if this ZFS has no such @property. */
GHashTable *zfs_get_if_known(const char *what, const char *property, GError **error);
uint64_t zfs_number(GHashTable *values, const char *property); /* 0 if it has none */
char *zfs_get_one(const char *what, const char *property, GError **error);

/** zfs_run: every `zfs` command that changes something. Empty words are left out.
 *  @options: (nullable): NULL sets the usual time limit */
bool zfs_run(const char *const *argv, const QRunOptions *options, GError **error);
#define ZFS(error, ...) zfs_run((const char *[]){ "zfs", __VA_ARGS__, NULL }, NULL, error)

/** zfs_insist: zfs VERB FIRST [SECOND], for some seconds again while ZFS says "busy" */
bool zfs_insist(const char *verb, const char *first, const char *second, GError **error);
bool zfs_destroy(const char *what, GError **error); /* with its snapshots */

bool zfs_clone_dataset(const char *snapshot, const char *to, bool is_file, GError **error);
void zfs_reserve_space(const QSection *section, const char *volume); /* unless it is sparse */
char *zfs_mount_point(const QSection *section);
/** zfs_list_snapshots: appends StorageSnapshot, without those that await a deferred destroy. */
bool zfs_list_snapshots(const char *what, GPtrArray *found, GError **error);
[[nodiscard]] bool zfs_check_arrived(const char *dataset, const char *snapshot, GError **error);
bool zfs_is_file(const QSection *section, const char *name);
bool zfs_open(const QSection *section, const char *name, GError **error);
/** zfs_check_send: before every `zfs send`. Errors: as storage_check_send() */
[[nodiscard]] bool zfs_check_send(const QSection *section, const char *name, GError **error);
bool zfs_send(const QSection *section, const char *name, const char *base, const char *snapshot,
              int fd, GError **error);
bool zfs_changes(const QSection *section, const char *name, const char *base, const char *snapshot,
                 ChangeSet *changes, GError **error);

/* zfspool_holds.c. The first three are functions of the plugin. */

bool zfs_hold(const QSection *section, const char *name, const char *snapshot, GError **error);
void zfs_release(const QSection *section, const char *name, const char *snapshot);
bool zfs_defer(const QSection *section, const char *name, const char *snapshot, GError **error);
void zfs_release_all(const char *dataset); /* only our own holds */
/** zfs_free_snapshot_name: removes @snapshot if it exists, or else hides it under another name. */
bool zfs_free_snapshot_name(const char *snapshot, GError **error);
/** zfs_free_deferred_name: likewise, only if it awaits a deferred destroy. Returns: it did */
bool zfs_free_deferred_name(const char *snapshot);
/** zfs_discard: destroys a temporary dataset, or renames it while another tool needs it. */
bool zfs_discard(const QSection *section, const char *dataset, GError **error);
void zfs_sweep(const QSection *section); /* retries those that were renamed */

/* zfspool_first.c: functions of the stage, and the end of an unfinished stream, if there is one */

bool zfs_first_snapshots(const QSection *section, const char *name, GPtrArray *found, char **token,
                         GError **error);
bool zfs_first_receive(const QSection *section, const char *name, const StorageStream *stream,
                       int fd, GError **error);
char *zfs_first_file(const QSection *section, const char *name, GError **error);
bool zfs_send_rest(const char *token, int fd, GError **error);
bool zfs_first_abort(const char *dataset, GError **error);

/* A stage that is the zvol @what itself; see zfspool_direct.c. */

/** zfs_direct_is_possible: whether streams that build on @base (nullable) can go into @what */
bool zfs_direct_is_possible(const char *what, const char *base);
/** zfs_direct_begin: @direct: (out): the same */
bool zfs_direct_begin(const char *what, const char *base, bool *direct, GError **error);
bool zfs_direct_is_open(const char *what);
bool zfs_direct_receive(const char *what, const char *snapshot, int fd, GError **error);
bool zfs_direct_commit(const char *what,
                       GError **error) Q_MUST_CHECK; /* both: fine if it is not open */
bool zfs_direct_drop(const QSection *section, const char *name, GError **error);

extern const StorageStage zfs_stage;

/** zfs_drop_old_holes: removes from @changes the large holes that the snapshot @base of a zvol
 *  ("POOL/VOLUME@NAME") has too. After an error, @changes is as it was. */
bool zfs_drop_old_holes(const char *base, ChangeSet *changes, GError **error);
