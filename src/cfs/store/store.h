#pragma once
#include "cfs/core/replica.h"

/*
 * The database behind the tree: config.db, SQLite in WAL mode with synchronous=FULL. Table `tree`
 * has the layout that Proxmox VE's has, so that an existing database opens; ours is `quorate`. One
 * worker thread writes, in order; whatever has arrived meanwhile becomes one transaction.
 */
typedef struct CfsStore CfsStore;

typedef struct {
    bool fresh;         /* there was no database, or nothing was ever written to it */
    GPtrArray *entries; /* TreeEntry *, without row 0 */
    GArray *rows;       /* StoreRow */
    uint64_t version;   /* of row 0 */
    uint32_t writer;
    int64_t mtime_s;
} CfsLoaded;
void cfs_loaded_free(CfsLoaded *loaded);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CfsLoaded, cfs_loaded_free)

/** @failed: it is not on disk, or nobody can tell. Called in the main loop, in order. */
typedef void (*CfsPersistedFunc)(uint64_t token, bool failed, gpointer data);

/**
 * cfs_store_new:
 * @folder: e.g. Q_DB_DIR; made if missing, 0750
 *
 * Takes the lock of the folder (10 tries, 1 s apart). Errors: Q_ERROR_BUSY (another cfsd runs).
 */
CfsStore *cfs_store_new(const char *folder, CfsPersistedFunc persisted, gpointer data,
                        GError **error);

/**
 * cfs_store_load:
 *
 * Opens the database, or makes it, and begins to take writes. One that is damaged is left alone.
 *
 * Returns: (transfer full): what it holds; NULL with Q_ERROR_INVALID (what the file holds is no
 *   whole database of ours), Q_ERROR_UNSUPPORTED (it is newer) or Q_ERROR_IO (it could not be
 * looked at)
 */
CfsLoaded *cfs_store_load(CfsStore *store, GError **error);

/** store_file_check_format: reads the database's `user_version`, which is the cluster version, and
 *  changes nothing. This process must not have @path open. Errors: Q_ERROR_UNSUPPORTED: it is newer
 */
[[nodiscard]] bool store_file_check_format(const char *path, GError **error);

/** cfs_store_set_aside: ends the writing and moves the file, damaged as it is, into FOLDER/backup/;
 *  cfs_store_load() then begins with an empty one. Returns: (transfer full): to where */
char *cfs_store_set_aside(CfsStore *store, GError **error);

void cfs_store_free(CfsStore *store); /* carries out what was handed over first; NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CfsStore, cfs_store_free)

/** cfs_store_write: @write (transfer full) is only read by the thread, and freed in the main loop.
 */
void cfs_store_write(CfsStore *store, uint64_t token, StoreWrite *write);

/** @error: (nullable). Called in the main loop. */
typedef void (*CfsScrubbedFunc)(const GError *error, gpointer data);

/** cfs_store_scrub: after the writes so far, rewrites the database without the bytes of deleted or
 *  replaced rows. Later writes wait for that. */
void cfs_store_scrub(CfsStore *store, CfsScrubbedFunc done, gpointer data);

/** cfs_store_commit_ms: how long the last transaction took. @serial: (out): counts them */
int cfs_store_commit_ms(CfsStore *store, uint64_t *serial);

/** cfs_store_error: (transfer full) (nullable): words for the last failed write */
char *cfs_store_error(CfsStore *store);
