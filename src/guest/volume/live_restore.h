#pragma once
#include "guest/config/file.h"
#include "guest/core/restore_lock.h"

/*
 * The state of a VM that runs from a backup: docs/internals/live-restore.md.
 *
 * A record in /etc/pve is committed with the VM's configuration. A directory on the VM's node has
 * an overlay for each drive, which takes the guest's writes. Renaming an overlay is the decision
 * that its drive's volume is complete.
 */
typedef struct LiveRestore {
    uint32_t vmid;
    char *id; /* tells it from an earlier restore of this VM */
    char *node;
    char *backup, *repository; /* a volume ID, and the name of its repository */
    char *directory;           /* of the overlays */
    GPtrArray *drives;         /* char *: keys */
    GPtrArray *volumes;        /* char *: what the configuration names for each of @drives */
    GPtrArray *replaced;       /* char *: unused disks that are deleted at the end */
    int64_t kib_s;             /* of the copy; 0: no limit */
    bool is_rehearsal;
} LiveRestore;

LiveRestore *live_restore_new(uint32_t vmid, const char *node); /* with a new ID and empty lists */
void live_restore_free(LiveRestore *restore);                   /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LiveRestore, live_restore_free)

/* ------------------------------------------------------------------ the record */

/** live_restore_find: @restore: (out) (transfer full): NULL if the VM of @file is an ordinary one.
 *  Errors: also if its overlays are on another node, or its record is missing */
bool live_restore_find(CfsClient *cfs, const GuestFile *file, LiveRestore **restore,
                       GError **error);

/** live_restore_commit_in: @txn also writes @restore, or with NULL removes the VM's record. */
bool live_restore_commit_in(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const LiveRestore *restore,
                            GError **error);

bool live_restore_lacks_record(CfsClient *cfs, uint32_t vmid); /* for certain */

/** live_restore_is_rehearsal: whether the VM with this ID, on any node, only tests a backup */
bool live_restore_is_rehearsal(CfsClient *cfs, uint32_t vmid);

/* ------------------------------------------------------------------ the overlays */

/** live_restore_make_directory: in @parent, or with NULL on the node's own disk. The caller has the
 *  lock of the VM's configuration until the record is committed. */
bool live_restore_make_directory(LiveRestore *restore, const char *parent, GError **error);

char *live_restore_overlay(const LiveRestore *restore, const char *key); /* (transfer full) */
bool live_restore_is_copied(const LiveRestore *restore, const char *key);
bool live_restore_is_complete(const LiveRestore *restore); /* all drives are copied */

/** live_restore_mark_copied: durably. From then on, the drive starts on its volume. */
bool live_restore_mark_copied(const LiveRestore *restore, const char *key,
                              GError **error) Q_MUST_CHECK;
void live_restore_free_overlay(const LiveRestore *restore, const char *key); /* of a copied drive */

/** live_restore_use_overlays: @volumes: of guest_disks_open(); changed for the drives that are not
 *  copied yet */
bool live_restore_use_overlays(const LiveRestore *restore, GHashTable *volumes, GError **error);

/** live_restore_tidy: removes the overlays on this node that no VM needs, and a record whose VM has
 *  other disks. Does nothing without quorum, or while another operation has the VM's configuration.
 */
void live_restore_tidy(CfsClient *cfs, uint32_t vmid);

/** live_restore_republish: writes the node's copy of a record back if that has been deleted. */
void live_restore_republish(CfsClient *cfs, uint32_t vmid);

/** live_restore_reindex: copies this node's records to its disk. Also restores the list of its
 *  overlays, which is lost with that disk. */
void live_restore_reindex(CfsClient *cfs);
GArray *live_restore_vmids(void); /* (transfer full) (element-type uint32_t): with overlays here */

/* ------------------------------------------------------------------ files in /run */

char *live_restore_run_path(uint32_t vmid, const char *name); /* (transfer full) */

/** live_restore_lock: held by the one task that works on the VM's restore. */
QFileLock *live_restore_lock(uint32_t vmid, int wait_ms, GError **error);

/** live_restore_backing: (transfer full): the image of drive @key, while the backup is mounted */
char *live_restore_backing(uint32_t vmid, const char *key);
