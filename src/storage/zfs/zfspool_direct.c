#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>
#include "storage/core/zfs_undo.h"
#include "storage/node/command.h"
#include "storage/zfs/zfspool_fork.h"
#include "storage/zfs/zfspool_priv.h"
#include "storage/zfs/zvol.h"
#include "sys/file.h" // NOLINT(readability-duplicate-include): ours, not the system's
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/record.h"

/*
 * The usual replica is a zvol that equals the snapshot of the last run. A stream that builds on
 * that snapshot is received into the zvol itself: `zfs receive` is atomic, and a rollback undoes
 * it. Without -F, it accepts and keeps later snapshots that have the same content, as those of
 * other tools do.
 *
 * An undo file, written first, names the base and then each snapshot that may have arrived.
 * One that this release would misread begins with "@" and its format version.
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

static uint64_t
txg_of(GHashTable *found, const char *snapshot)
{
    return g_ascii_strtoull(value_of(found, snapshot, "createtxg"), NULL, 10);
}

static int
compare_order(gconstpointer a, gconstpointer b)
{
    const ZfsLater *first = a, *second = b;

    return (first->order > second->order) - (first->order < second->order);
}

static bool
is_written(GHashTable *found, const char *what)
{
    return strcmp(value_of(found, what, "written"), "0") != 0;
}

/* Returns: (transfer full) (element-type ZfsLater): the snapshots of @what after @base, oldest
 * first; NULL if it has no such base */
static GArray *
snapshots_after(GHashTable *found, const char *what, const char *base)
{
    g_autofree char *full = g_strconcat(what, "@", base, NULL);
    uint64_t base_txg = txg_of(found, full);
    GHashTableIter iter;
    gpointer key;

    if (base_txg == 0) {
        return NULL;
    }
    GArray *later = g_array_new(FALSE, FALSE, sizeof(ZfsLater));
    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        const char *at = strchr(key, '@');

        if (at != NULL && strcmp(key, full) != 0 && txg_of(found, key) >= base_txg) {
            ZfsLater one = { at + 1, txg_of(found, key), is_written(found, key) };
            g_array_append_val(later, one);
        }
    }
    g_array_sort(later, compare_order);
    return later;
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
    g_autofree char *text = q_file_read(path, UNDO_MAX_BYTES, NULL, error);

    if (text == NULL
        || (*text == '@'
            && !q_record_check_format(path, g_ascii_strtoll(text + 1, NULL, 10), error))) {
        return NULL;
    }
    if (*text == '\0') {
        q_set_error(error, Q_ERROR_IO,
                    "'%s' is damaged, so an interrupted run cannot be undone; remove the file, and "
                    "run the job",
                    path);
        return NULL;
    }
    return g_steal_pointer(&text);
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
zfs_direct_is_possible(const char *what, const char *base)
{
    g_autoptr(GHashTable) found =
        base != NULL && zvol_is_ready(what) ? zfs_get(what, "createtxg,written", true, NULL) : NULL;
    g_autoptr(GArray) later = found != NULL ? snapshots_after(found, what, base) : NULL;

    for (guint i = 0; later != NULL && i < later->len; i++) {
        if (g_array_index(later, ZfsLater, i).is_written) {
            return false;
        }
    }
    return later != NULL && !is_written(found, what);
}

bool
zfs_direct_begin(const char *what, const char *base, bool *direct, GError **error)
{
    *direct = zfs_direct_is_possible(what, base);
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
    return (!g_hash_table_contains(found, full) || zfs_free_snapshot_name(full, error))
           && write_undo(what, text, error) && run_receive(what, fd, error);
}

/* Nothing but a receive should have written to the zvol, so those writes are kept. */
static bool
keep_writes(const char *what, GError **error)
{
    g_autofree char *kept =
        g_strdup_printf("%s@quorate-kept-%" G_GINT64_FORMAT, what, g_get_real_time());

    if (!ZFS(error, "snapshot", kept)) {
        return false;
    }
    q_warn("%s was changed on this node during an interrupted replication run; the changes are "
           "kept in the snapshot %s",
           what, kept);
    return true;
}

/* The new point makes `written` 0 again, by which a replica is known to be unmodified. The
 * snapshots that have arrived go last: while one is left, a repeated call writes back again. */
static bool
write_back(const QSection *section, const char *name, const char *const *undo, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);
    g_autofree char *point = storage_point_name("0-0", g_get_real_time());
    g_autofree char *restored = g_strconcat(what, "@", point, NULL);

    if (!zfs_fork_roll_back(section, name, undo[0], error) || !ZFS(error, "snapshot", restored)) {
        return false;
    }
    for (int i = 1; undo[i] != NULL; i++) {
        zfs_defer(section, name, undo[i], NULL); /* fails for one that has not arrived */
    }
    return true;
}

/* @undo: the base, then the snapshots that may have arrived */
static bool
roll_back(const QSection *section, const char *name, const char *const *undo, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);

    zfs_cache_flush();
    g_autoptr(GHashTable) found = zfs_get(what, "createtxg,written", true, error);
    if (found == NULL) {
        return false;
    }
    g_autoptr(GArray) later = snapshots_after(found, what, undo[0]);
    if (later == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "cannot undo an interrupted replication run: the snapshot %s@%s was "
                           "removed",
                           what, undo[0]);
    }
    ZfsUndo plan = zfs_undo_plan(undo, later, is_written(found, what));
    if (plan.way == ZFS_UNDO_NOTHING) {
        return true;
    }
    g_autofree char *target = g_strconcat(what, "@", plan.snapshot, NULL);
    if (plan.way == ZFS_UNDO_ROLLBACK && zfs_insist("rollback", "-r", target, NULL)) {
        return true;
    }
    return (!is_written(found, what) || keep_writes(what, error))
           && write_back(section, name, undo, error);
}

bool
zfs_direct_drop(const QSection *section, const char *name, GError **error)
{
    g_autofree char *what = zfs_dataset(section, name);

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
    return roll_back(section, name, (const char *const *)undo, error)
           && zfs_direct_commit(what, error);
}
