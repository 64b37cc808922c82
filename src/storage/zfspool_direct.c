#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>
#include "storage/command.h"
#include "storage/zfspool_priv.h"
#include "storage/zvol.h"
#include "sys/file.h" // NOLINT(readability-duplicate-include): ours, not the system's
#include "sys/paths.h"

/*
 * The usual replica is a zvol that equals its newest snapshot. A stream that builds on that
 * snapshot is received into the zvol itself: `zfs receive` is atomic, and a rollback undoes it
 * without loss.
 *
 * An undo file, written first, names the base and then each snapshot that may have arrived.
 * `zfs receive` inherits a lock, so that a drop can wait for one that outlives its parent (S51).
 */

#define UNDO_DIR Q_STATE_DIR "/zfs-receive"
#define LOCK_DIR Q_RUN_DIR "/zfs-receive"

enum { UNDO_MAX_BYTES = 1 << 20 };

static char *
file_of(const char *directory, const char *what)
{
    g_autofree char *name = g_strdelimit(g_strdup(what), "/", '%');

    return g_build_filename(directory, name, NULL);
}

static const char *
value_of(GHashTable *found, const char *what, const char *property)
{
    GHashTable *values = g_hash_table_lookup(found, what);
    const char *value = values != NULL ? g_hash_table_lookup(values, property) : NULL;

    return value != NULL ? value : "";
}

/* Returns: (transfer container): the snapshots of @what after @base; NULL if it has no such base */
static GPtrArray *
snapshots_after(GHashTable *found, const char *what, const char *base)
{
    g_autofree char *full = g_strconcat(what, "@", base, NULL);
    uint64_t base_txg = g_ascii_strtoull(value_of(found, full, "createtxg"), NULL, 10);
    GPtrArray *names = base_txg != 0 ? g_ptr_array_new() : NULL;
    GHashTableIter iter;
    gpointer key;

    g_hash_table_iter_init(&iter, found);
    while (names != NULL && g_hash_table_iter_next(&iter, &key, NULL)) {
        char *at = strchr(key, '@');

        if (at != NULL && strcmp(key, full) != 0
            && g_ascii_strtoull(value_of(found, key, "createtxg"), NULL, 10) >= base_txg) {
            g_ptr_array_add(names, at + 1);
        }
    }
    return names;
}

static bool
write_undo(const char *what, const char *text, GError **error)
{
    g_autofree char *path = file_of(UNDO_DIR, what);

    return q_file_make_dir(UNDO_DIR, 0700, error)
           && q_file_write_atomic(path, text, strlen(text), 0600, error);
}

static char *
read_undo(const char *what, GError **error)
{
    g_autofree char *path = file_of(UNDO_DIR, what);

    return q_file_read(path, UNDO_MAX_BYTES, NULL, error);
}

bool
zfs_direct_is_open(const char *what)
{
    g_autofree char *path = file_of(UNDO_DIR, what);

    return access(path, F_OK) == 0;
}

/* An undo file that came back after a power cut would undo a committed run. So the directory is
 * synced even if an interrupted commit has already removed the file. */
bool
zfs_direct_commit(const char *what, GError **error)
{
    g_autofree char *path = file_of(UNDO_DIR, what);
    int directory = open(UNDO_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = directory >= 0 ? (unlink(path) == 0 || errno == ENOENT) && fsync(directory) == 0
                             : errno == ENOENT;

    if (!ok) {
        q_set_error_errno(error, errno, "cannot remove '%s'", path);
    }
    if (directory >= 0) {
        close(directory);
    }
    return ok;
}

bool
zfs_direct_begin(const char *what, const char *base, bool *direct, GError **error)
{
    g_autoptr(GHashTable) found =
        base != NULL && zvol_is_ready(what) ? zfs_get(what, "createtxg,written", true, NULL) : NULL;
    g_autoptr(GPtrArray) newer = found != NULL ? snapshots_after(found, what, base) : NULL;

    *direct =
        newer != NULL && newer->len == 0 && strcmp(value_of(found, what, "written"), "0") == 0;
    return *direct ? write_undo(what, base, error) : zfs_direct_commit(what, error);
}

static bool
run_receive(const char *what, int fd, GError **error)
{
    g_autofree char *path = file_of(LOCK_DIR, what);

    if (!q_file_make_dir(LOCK_DIR, 0700, error)) {
        return false;
    }
    int lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    /* Without -F it fails if the zvol was written to meanwhile. It prints nothing, so its standard
     * output can be the lock. */
    bool ok = lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0
                  ? zfs_run((const char *[]){ "zfs", "receive", what, NULL },
                            &(QRunOptions){ .input_fd = fd, .output_fd = lock }, error)
                  : q_set_error_errno(error, errno, "cannot lock '%s'", path);
    if (lock >= 0) {
        close(lock);
    }
    return ok;
}

bool
zfs_direct_receive(const char *what, const char *snapshot, int fd, GError **error)
{
    g_autofree char *before = read_undo(what, error);
    g_autoptr(GHashTable) found = before != NULL ? zfs_get(what, "type", true, error) : NULL;

    if (found == NULL) {
        return false;
    }
    g_autofree char *text = g_strconcat(before, "\n", snapshot, NULL);
    g_autofree char *full = g_strconcat(what, "@", snapshot, NULL);
    /* A snapshot that has this name already was deleted on the source, and the name reused. */
    return (!g_hash_table_contains(found, full) || zfs_destroy(full, error))
           && write_undo(what, text, error) && run_receive(what, fd, error);
}

/* @undo: the base, then the snapshots that may have arrived */
static bool
roll_back(const char *what, const char *const *undo, GError **error)
{
    zfs_cache_flush();
    g_autoptr(GHashTable) found = zfs_get(what, "createtxg,written", true, error);
    g_autoptr(GPtrArray) newer = found != NULL ? snapshots_after(found, what, undo[0]) : NULL;
    g_autofree char *base = g_strconcat(what, "@", undo[0], NULL);

    if (found == NULL || (newer != NULL && newer->len == 0)) {
        return found != NULL;
    }
    bool loses_nothing = newer != NULL && strcmp(value_of(found, what, "written"), "0") == 0;
    for (guint i = 0; loses_nothing && i < newer->len; i++) {
        loses_nothing = g_strv_contains(undo, newer->pdata[i]);
    }
    if (!loses_nothing) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "%s was changed on this node during an interrupted replication run; to "
                           "discard those changes, run: zfs rollback -r %s",
                           what, base);
    }
    return zfs_insist("rollback", "-r", base, error);
}

bool
zfs_direct_drop(const char *what, GError **error)
{
    if (!zfs_direct_is_open(what)) {
        return true;
    }
    g_autofree char *path = file_of(LOCK_DIR, what);
    g_autoptr(QFileLock) lock = q_file_make_dir(LOCK_DIR, 0700, error)
                                    ? q_file_lock(path, STORAGE_COMMAND_MS, error)
                                    : NULL;
    g_autofree char *text = lock != NULL ? read_undo(what, error) : NULL;

    if (text == NULL) {
        return false;
    }
    g_auto(GStrv) undo = g_strsplit(text, "\n", -1);
    return (undo[0] == NULL || roll_back(what, (const char *const *)undo, error))
           && zfs_direct_commit(what, error);
}
