#include "storage/zfs/zfspool_fork.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "storage/core/block_name.h"
#include "storage/node/raw_ranges.h"
#include "storage/zfs/zfspool_priv.h"

/*
 * A ZFS clone keeps its origin snapshot, and so the origin's dataset, from being destroyed. This
 * file hides that dependency:
 *
 * - A snapshot that is removed while a fork depends on it gets a deferred destroy, and a hidden
 *   name so that its own is free again. ZFS destroys it with its last clone.
 * - Before a dataset is destroyed, the fork with the newest origin is promoted, which takes over
 *   all snapshots that any fork depends on.
 * - A rollback across a hidden snapshot writes the old blocks back.
 *
 * Each step is one ZFS transaction, and every state in between is one that a repeated call accepts.
 */

#define DELETED_PREFIX "__deleted_"
#define HEAD_PREFIX "__fork_" /* taken to fork a volume's present content */

enum { RENAME_ATTEMPTS = 15, RENAME_WAIT_US = 100000 };

bool
zfs_fork_hides(const char *snapshot)
{
    return g_str_has_prefix(snapshot, DELETED_PREFIX) || g_str_has_prefix(snapshot, HEAD_PREFIX);
}

static const char *
value_of(GHashTable *found, const char *what, const char *property)
{
    GHashTable *values = found != NULL ? g_hash_table_lookup(found, what) : NULL;
    const char *value = values != NULL ? g_hash_table_lookup(values, property) : NULL;

    return value != NULL ? value : "";
}

static uint64_t
txg_of(GHashTable *found, const char *snapshot)
{
    return g_ascii_strtoull(value_of(found, snapshot, "createtxg"), NULL, 10);
}

static bool
is_snapshot_of(const char *snapshot, const char *dataset)
{
    return g_str_has_prefix(snapshot, dataset) && snapshot[strlen(dataset)] == '@';
}

/* Of the hidden snapshots of @dataset, or of the others; 0: it has none. */
static uint64_t
newest_txg(GHashTable *found, const char *dataset, bool hidden)
{
    uint64_t newest = 0;
    GHashTableIter iter;
    gpointer what;

    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &what, NULL)) {
        if (is_snapshot_of(what, dataset) && zfs_fork_hides(strchr(what, '@') + 1) == hidden) {
            newest = MAX(newest, txg_of(found, what));
        }
    }
    return newest;
}

bool
zfs_fork_hides_newest(const char *dataset)
{
    g_autoptr(GHashTable) found = zfs_get(dataset, "createtxg", true, NULL);

    return found != NULL && newest_txg(found, dataset, true) > newest_txg(found, dataset, false);
}

static bool
is_set_aside(const char *what)
{
    return q_matches(".*/vm-\\d+-diverged-\\d+-\\d+(@.*)?", what);
}

static char *
new_head_name(void)
{
    return g_strdup_printf(HEAD_PREFIX "%u%u__", g_random_int(), g_random_int());
}

/* ------------------------------------------------------------------ creating a fork */

bool
zfs_fork_reclaim(const QSection *section, const char *name, GError **error)
{
    g_autofree char *dataset = zfs_dataset(section, name);

    /* Each promotion goes one origin further back. */
    for (;;) {
        g_autofree char *origin = zfs_get_one(dataset, "origin", error);

        if (origin == NULL) {
            return false;
        }
        if (strstr(origin, "@" HEAD_PREFIX) != NULL) {
            ZFS(NULL, "destroy", "-d", origin); /* else it goes with its dataset */
            break;
        }
        if (!is_set_aside(origin)) {
            break;
        }
        if (!zfs_insist("promote", dataset, NULL, error)) {
            return false;
        }
    }
    if (!zfs_is_file(section, name)) {
        zfs_reserve_space(section, dataset);
    }
    return zfs_open(section, name, error);
}

bool
zfs_fork(const QSection *section, const char *from, const char *snapshot, const char *to,
         GError **error)
{
    g_autofree char *source = zfs_dataset(section, from), *target = zfs_dataset(section, to);
    g_autofree char *head = snapshot == NULL ? new_head_name() : NULL;
    g_autofree char *origin = g_strconcat(source, "@", head != NULL ? head : snapshot, NULL);
    g_autoptr(GHashTable) found =
        zfs_get_existing(section, (const char *[]){ target, NULL }, "type", error);

    if (found == NULL) {
        return false;
    }
    if (!g_hash_table_contains(found, target)
        && ((head != NULL && !ZFS(error, "snapshot", origin))
            || !zfs_clone_dataset(origin, target, zfs_is_file(section, from), error))) {
        return false;
    }
    return zfs_fork_reclaim(section, to, error);
}

/* ------------------------------------------------------------------ removing what it depends on */

/* Returns: (transfer full) (nullable): the origins of all volumes on the storage of @what, and of
 * those that zfs_discard() has renamed */
static GHashTable *
read_origins(const char *what, GError **error)
{
    g_autofree char *dataset = g_strndup(what, strcspn(what, "@"));
    g_autofree char *parent = g_path_get_dirname(dataset);
    char *room = strstr(parent, "/" ZFS_STAGE_ROOM);

    if (room != NULL) {
        *room = '\0';
    }
    g_autofree char *parking = g_strconcat(parent, "/" ZFS_PARKING, NULL);
    GHashTable *origins = zfs_get(parent, "origin", true, error);
    g_autoptr(GHashTable) parked = origins != NULL ? zfs_get(parking, "origin", true, NULL) : NULL;
    g_autoptr(GList) names = parked != NULL ? g_hash_table_get_keys(parked) : NULL;
    for (const GList *item = names; item != NULL; item = item->next) {
        g_hash_table_insert(origins, g_strdup(item->data),
                            g_hash_table_ref(g_hash_table_lookup(parked, item->data)));
    }
    return origins;
}

/* Linked clones and the clones of other tools are not forks, and keep blocking a destroy. */
static bool
is_fork_of(const char *clone, const char *origin, const char *what)
{
    const char *slash = strrchr(clone, '/');
    g_auto(BlockName) name = { 0 };

    return (strcmp(origin, what) == 0 || is_snapshot_of(origin, what)) && slash != NULL
           && !g_str_has_suffix(origin, "@__base__") && block_name_parse(slash + 1, &name, NULL);
}

/* @snapshots: (nullable): of @what. Returns: (nullable): the fork with the newest origin */
static const char *
find_heir(GHashTable *origins, GHashTable *snapshots, const char *what)
{
    const char *heir = NULL;
    uint64_t heir_txg = 0;
    GHashTableIter iter;
    gpointer clone;

    g_hash_table_iter_init(&iter, origins);
    while (g_hash_table_iter_next(&iter, &clone, NULL)) {
        const char *origin = value_of(origins, clone, "origin");

        if (is_fork_of(clone, origin, what) && txg_of(snapshots, origin) >= heir_txg) {
            heir = clone;
            heir_txg = txg_of(snapshots, origin);
        }
    }
    return heir;
}

bool
zfs_fork_depends_on(const char *what)
{
    g_autoptr(GHashTable) origins = read_origins(what, NULL);

    return origins != NULL && find_heir(origins, NULL, what) != NULL;
}

static bool
hide_snapshot(const char *snapshot, GError **error)
{
    const char *at = strchr(snapshot, '@');

    if (!ZFS(error, "destroy", "-d", snapshot)) {
        return false;
    }
    g_autofree char *guid = zfs_get_one(snapshot, "guid", NULL); /* NULL: it is destroyed */
    if (guid == NULL || zfs_fork_hides(at + 1)) {
        return true;
    }
    g_autofree char *hidden =
        g_strdup_printf("%.*s@" DELETED_PREFIX "%s__", (int)(at - snapshot), snapshot, guid);
    return zfs_insist("rename", snapshot, hidden, error);
}

static bool
hide_snapshots(GHashTable *found, const char *dataset, GError **error)
{
    GHashTableIter iter;
    gpointer what;

    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &what, NULL)) {
        if (is_snapshot_of(what, dataset) && !hide_snapshot(what, error)) {
            return false;
        }
    }
    return true;
}

bool
zfs_fork_detach(const char *what, GError **error)
{
    if (strchr(what, '@') != NULL) {
        return hide_snapshot(what, error);
    }
    g_autoptr(GHashTable) origins = read_origins(what, error);
    g_autoptr(GHashTable) snapshots =
        origins != NULL ? zfs_get(what, "createtxg", true, error) : NULL;
    const char *heir = snapshots != NULL ? find_heir(origins, snapshots, what) : NULL;
    if (heir == NULL) {
        return snapshots != NULL;
    }
    /* A fork of the present content never had these snapshots, and may have reused their names. */
    bool is_unrelated = strstr(value_of(origins, heir, "origin"), "@" HEAD_PREFIX) != NULL;
    return (!is_unrelated || hide_snapshots(snapshots, what, error))
           && zfs_insist("promote", heir, NULL, error);
}

bool
zfs_fork_free(const QSection *section, const char *dataset, bool is_replica, GError **error)
{
    if (!is_replica && !is_set_aside(dataset)) {
        return zfs_destroy(dataset, error);
    }
    return (!zfs_fork_depends_on(dataset) || zfs_fork_detach(dataset, error))
           && zfs_discard(section, dataset, error);
}

/* ------------------------------------------------------------------ rename */

/* Returns: (transfer full) (element-type utf8) */
static GPtrArray *
list_forks(const char *dataset)
{
    g_autoptr(GHashTable) origins = read_origins(dataset, NULL);
    g_autoptr(GList) clones = origins != NULL ? g_hash_table_get_keys(origins) : NULL;
    GPtrArray *forks = g_ptr_array_new_with_free_func(g_free);

    for (const GList *item = clones; item != NULL; item = item->next) {
        if (is_fork_of(item->data, value_of(origins, item->data, "origin"), dataset)) {
            g_ptr_array_add(forks, g_strdup(item->data));
        }
    }
    return forks;
}

/* zfs-fuse releases a dataset only a moment after its unmount, and a failed rename mounts it again.
 */
static bool
rename_unmounted(const char *from, const char *to, const GPtrArray *forks, GError **error)
{
    for (gulong attempt = 1;; attempt++) {
        g_autoptr(GError) cause = NULL;

        for (guint i = 0; i < forks->len; i++) {
            ZFS(NULL, "unmount", forks->pdata[i]);
        }
        g_usleep(attempt * RENAME_WAIT_US);
        if (ZFS(&cause, "rename", from, to)) {
            return true;
        }
        if (attempt == RENAME_ATTEMPTS || strstr(q_error_quote(cause), "busy") == NULL) {
            return q_propagate_error(error, &cause);
        }
    }
}

bool
zfs_fork_rename(const char *from, const char *to, bool is_file, GError **error)
{
    g_autoptr(GPtrArray) forks = is_file ? list_forks(from) : g_ptr_array_new();
    bool done = forks->len > 0 ? rename_unmounted(from, to, forks, error)
                               : zfs_insist("rename", from, to, error);

    for (guint i = 0; i < forks->len; i++) {
        ZFS(NULL, "mount", forks->pdata[i]); /* else zfs_open() does */
    }
    return done;
}

/* ------------------------------------------------------------------ rollback */

bool
zfs_fork_blocks_rollback(const char *dataset, const char *snapshot)
{
    g_autofree char *full = g_strconcat(dataset, "@", snapshot, NULL);
    g_autoptr(GHashTable) found = zfs_get(dataset, "createtxg", true, NULL);

    return txg_of(found, full) != 0
           && MAX(newest_txg(found, dataset, true), newest_txg(found, dataset, false))
                  > txg_of(found, full);
}

/* Returns: (transfer full): where the volume may differ from @snapshot; all of it if unknown */
static GArray *
changes_since(const QSection *section, const char *name, const char *snapshot)
{
    g_autofree char *dataset = zfs_dataset(section, name), *head = new_head_name();
    g_autofree char *now = g_strconcat(dataset, "@", head, NULL);
    g_auto(ChangeSet) changes = change_set_new();
    bool is_known =
        ZFS(NULL, "snapshot", now) && zfs_changes(section, name, snapshot, head, &changes, NULL);
    GArray *ranges = q_ranges_union(changes.written, changes.holes);

    ZFS(NULL, "destroy", "-d", now);
    if (!is_known) {
        g_array_set_size(ranges, 0);
        q_ranges_add(ranges, 0, G_MAXUINT64);
    }
    return ranges;
}

static bool
set_size(const QSection *section, const char *name, const char *path, uint64_t size_bytes,
         GError **error)
{
    g_autofree char *dataset = zfs_dataset(section, name);
    g_autofree char *value = g_strdup_printf("volsize=%" G_GUINT64_FORMAT, size_bytes);

    if (!zfs_is_file(section, name)) {
        return ZFS(error, "set", value, dataset);
    }
    return truncate(path, (off_t)size_bytes) == 0
           || q_set_error_errno(error, errno, "cannot resize '%s'", path);
}

static bool
write_back(const QSection *section, const char *name, const char *snapshot, const char *old,
           GError **error)
{
    g_autofree char *path = storage_zfspool.path(section, name, NULL, NULL, NULL, error);
    uint64_t old_bytes = 0, size_bytes = 0;

    if (path == NULL || !zfs_open(section, name, error) || !raw_image_size(old, &old_bytes, error)
        || !raw_image_size(path, &size_bytes, error)) {
        return false;
    }
    g_autoptr(GArray) ranges = changes_since(section, name, snapshot);
    q_ranges_add(ranges, size_bytes, G_MAXUINT64);
    return (size_bytes == old_bytes || set_size(section, name, path, old_bytes, error))
           && raw_ranges_copy(old, path, ranges, error);
}

bool
zfs_fork_roll_back(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *old = storage_zfspool.open_snapshot(section, name, snapshot, NULL, error);

    if (old == NULL) {
        return false;
    }
    bool done = write_back(section, name, snapshot, old, error);
    storage_zfspool.close_snapshot(section, name, snapshot);
    return done;
}
