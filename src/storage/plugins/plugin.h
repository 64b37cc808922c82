#pragma once
#include "storage/config/reports.h"
#include "storage/config/set.h"
#include "storage/core/ability.h"
#include "storage/core/change_set.h"
#include "storage/core/snapshot.h"
#include "storage/plugins/stream.h"

/* As storage_stage_begin() and those after it in volume.h. */
typedef struct {
    bool (*begin)(const QSection *section, const char *name, const char *base, GError **error);
    bool (*receive)(const QSection *section, const char *name, const char *snapshot, int fd,
                    GError **error);
    bool (*commit)(const QSection *section, const char *name, GError **error);
    bool (*drop)(const QSection *section, const char *name, GError **error);
    bool (*pass_on)(const QSection *section, const char *from, const char *base,
                    const char *snapshot, const char *to, GError **error);
    bool (*is_unwritten)(const QSection *section, const char *name); /* (nullable) */

    /* As in stage.h. The first three may be NULL. */
    StorageStageMode (*mode)(const QSection *section, const char *name, const char *base);
    void (*sweep)(const QSection *section, const char *name);
    bool (*send_rest)(const char *token, int fd, GError **error);
    bool (*first_snapshots)(const QSection *section, const char *name, GPtrArray *found,
                            char **token, GError **error);
    bool (*first_receive)(const QSection *section, const char *name, const StorageStream *stream,
                          int fd, GError **error);
    char *(*first_file)(const QSection *section, const char *name, GError **error);
} StorageStage;

/*
 * One storage type. Functions get the section of storage.cfg and work on this node; they may wait.
 * A new type is one file with such a table, its row in storage.c and its entry in core/type.c.
 */
typedef struct StoragePlugin {
    const char *type; /* or several, separated by blanks */

    /** attach: of file types: makes the directory reachable and creates nothing in it, so that its
     *  mark can be checked before activate(). */
    bool (*attach)(const QSection *section, GError **error);
    bool (*activate)(const QSection *section, GError **error);
    /** activate_pool: in place of activate(), for a pool with an ID of its own, which serves as
     *  its mark. Returns: (transfer full): that ID */
    char *(*activate_pool)(const QSection *section, GError **error);
    void (*status)(const QSection *section, StorageStatus *status);

    /** list: appends StorageVolume for @vmid (0: all) and @content: NULL: what the storage is for;
     *  a content that is named is listed whether it still is or not. */
    bool (*list)(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
                 GError **error);

    /** path: of volume @name, which need not exist. */
    char *(*path)(const QSection *section, const char *name, char **format, uint32_t *vmid,
                  char **content, GError **error);
    StorageVolume *(*stat)(const QSection *section, const char *name, GError **error);

    /** names: (nullable): appends what else names the object behind volume @name (identity.h):
     *  absolute paths, or "KIND:…". Without I/O. */
    void (*names)(const QSection *section, const char *name, GPtrArray *names);

    /** open: makes a volume usable on this node (mapped, mounted); NULL: it always is. */
    bool (*open)(const QSection *section, const char *name, GError **error);
    /** close: undoes open() for volume @name, or if that is NULL for the volumes of VM @vmid,
     * unless a process has them open. Called for shared storages only, also unreachable ones. NULL:
     * open() leaves nothing that can become stale. */
    void (*close)(const QSection *section, uint32_t vmid, const char *name);
    /** open_locks: as storage_open_locks(); NULL: it does not. */
    bool (*open_locks)(const QSection *section);
    /** take: as storage_take(); NULL: nobody can hold a volume. */
    bool (*take)(const QSection *section, const char *name, GError **error);

    /** used_names: (nullable): for a type that shares its names with volumes that list() omits.
     *  Returns: (transfer full) (element-type utf8): all of them */
    GPtrArray *(*used_names)(const QSection *section, GError **error);
    /** reserve: under the storage's lock: chooses a free name (@wanted NULL) or takes @wanted, and
     *  makes it so that nobody else can. Returns: (transfer full): the volume's name */
    char *(*reserve)(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
                     uint64_t size_bytes, GError **error);
    /** make: fills what reserve() made; not under the lock. NULL: reserve() did all. */
    bool (*make)(const QSection *section, const char *name, const char *format, uint64_t size_bytes,
                 GError **error);
    /** wipe: before free(), without the lock; NULL: nothing to do */
    bool (*wipe)(const QSection *section, const char *name, GError **error);
    bool (*free)(const QSection *section, const char *name, GError **error);
    /** free_replica: see storage_free_replica(); NULL: free() does that too */
    bool (*free_replica)(const QSection *section, const char *name, GError **error);
    bool frees_unlocked; /* free() may take long, and the server keeps the name taken meanwhile */
    /** check_unused: as storage_has_no_clones(), for a template; NULL: list() finds its clones. */
    bool (*check_unused)(const QSection *section, const char *name, GError **error);
    /** unreserve: as storage_unreserve(); NULL: volumes have no reserved_bytes */
    bool (*unreserve)(const QSection *section, const char *name, GError **error);

    /* What follows is asked only for where storage_section_can() says so; else it may be NULL.
     * Snapshots are named as users name them. */

    /** snapshots: appends StorageSnapshot, oldest first or with `order`. */
    bool (*snapshots)(const QSection *section, const char *name, GPtrArray *found, GError **error);
    bool (*snapshot)(const QSection *section, const char *name, const char *snapshot,
                     GError **error);
    /** snapshot_group: (transfer full) (nullable): volumes with the same result can be passed to
     *  snapshot_together(), which snapshots all of them at one instant. Both may be NULL. */
    char *(*snapshot_group)(const QSection *section, const char *name);
    bool (*snapshot_together)(const QSection *const *sections, const char *const *names,
                              guint count, const char *snapshot, GError **error);
    bool (*snapshot_remove)(const QSection *section, const char *name, const char *snapshot,
                            GError **error);
    /* These three may be NULL. snapshot_defer: hides a snapshot that is held or cloned, and removes
     * it when that ends. The others are storage_snapshot_hold() and storage_snapshot_release(). */
    bool (*snapshot_defer)(const QSection *section, const char *name, const char *snapshot,
                           GError **error);
    bool (*hold)(const QSection *section, const char *name, const char *snapshot, GError **error);
    void (*release)(const QSection *section, const char *name, const char *snapshot);
    bool (*rollback)(const QSection *section, const char *name, const char *snapshot,
                     GError **error);
    bool rolls_back_to_newest; /* and to no other: what is younger has to go first */
    bool (*resize)(const QSection *section, const char *name, uint64_t size_bytes, GError **error);

    /* Under the storage's lock. Returns: (transfer full): the new volume's name */
    char *(*make_template)(const QSection *section, const char *name, GError **error);
    char *(*clone)(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
                   GError **error);
    char *(*rename)(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
                    GError **error);

    /* (nullable): as storage_fork(), under the storage's lock, storage_fork_reclaim() and
     * storage_fork_shrink() */
    bool (*fork)(const QSection *section, const char *from, const char *snapshot, const char *to,
                 GError **error);
    bool (*reclaim)(const QSection *section, const char *name, GError **error);
    bool (*shrink)(const QSection *section, const char *name, uint64_t size_bytes, GError **error);

    /** open_snapshot: makes a snapshot readable. @inside (out) (transfer full): its name in the
     *  image, if it is one of the image's own. Returns: (transfer full): as path() */
    char *(*open_snapshot)(const QSection *section, const char *name, const char *snapshot,
                           char **inside, GError **error);
    void (*close_snapshot)(const QSection *section, const char *name, const char *snapshot);

    /** check_send: (nullable): as storage_check_send() */
    bool (*check_send)(const QSection *section, const char *name, GError **error);
    bool (*send)(const QSection *section, const char *name, const char *base, const char *snapshot,
                 int fd, GError **error);
    bool (*receive)(const QSection *section, const char *name, const char *base,
                    const char *snapshot, int fd, GError **error);
    const StorageStage *stage;
    /** changes: (nullable): as storage_changes(); it fills @changes and finishes the set. */
    bool (*changes)(const QSection *section, const char *name, const char *base,
                    const char *snapshot, ChangeSet *changes, GError **error);
} StoragePlugin;

extern const StoragePlugin storage_dir, storage_btrfs, storage_nfs, storage_cifs, storage_cephfs,
    storage_iscsi, storage_lvm, storage_lvmthin, storage_zfspool, storage_rbd;

/** storage_raw_volume: (transfer full): a raw image. @base: (nullable): of a linked clone */
StorageVolume *storage_raw_volume(const QSection *section, const char *base, const char *name,
                                  uint32_t vmid, uint64_t size_bytes);

/** storage_find_in_list: stat() where a listing says all: the volume @name out of @list. */
typedef bool (*StorageList)(const QSection *section, const char *content, uint32_t vmid,
                            GPtrArray *volumes, GError **error);
StorageVolume *storage_find_in_list(const QSection *section, StorageList list, const char *name,
                                    GError **error);

/** storage_has_no_clones: false with Q_ERROR_BUSY if a volume in @list stands on @name. Only a
 *  template can have such clones. */
bool storage_has_no_clones(const QSection *section, StorageList list, const char *name,
                           GError **error);
