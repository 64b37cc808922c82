#include <string.h>
#include "storage/zfs/zfspool_fork.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/log.h"

/*
 * Holds. Tools such as sanoid and zrepl snapshot, hold and clone whole trees of datasets, including
 * our temporary ones. Such a dataset cannot be destroyed, so it is renamed to
 * POOL/quorate-stage/held/NAME-TIME until the tool has released it.
 */

#define HOLD_TAG "quorate"

/* Returns: (transfer full) (element-type utf8): the full names; empty after an error */
static GPtrArray *
held_snapshots(const char *dataset)
{
    g_autoptr(GHashTable) found = zfs_get(dataset, "userrefs", true, NULL);
    GPtrArray *held = g_ptr_array_new_with_free_func(g_free);
    GHashTableIter iter;
    gpointer what, values;

    if (found == NULL) {
        return held;
    }
    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &what, &values)) {
        if (zfs_number(values, "userrefs") > 0) {
            g_ptr_array_add(held, g_strdup(what));
        }
    }
    return held;
}

void
zfs_release_all(const char *dataset)
{
    g_autoptr(GPtrArray) held = held_snapshots(dataset);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    g_strv_builder_add_many(builder, "zfs", "release", HOLD_TAG, NULL);
    for (guint i = 0; i < held->len; i++) {
        g_strv_builder_add(builder, held->pdata[i]);
    }
    g_auto(GStrv) argv = g_strv_builder_end(builder);
    if (held->len > 0) {
        zfs_run((const char *const *)argv, NULL, NULL); /* it skips those without our tag */
    }
}

bool
zfs_hold(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *dataset = zfs_dataset(section, name);
    g_autofree char *what = g_strconcat(dataset, "@", snapshot, NULL);

    return ZFS(error, "hold", HOLD_TAG, what);
}

void
zfs_release(const QSection *section, const char *name, const char *snapshot)
{
    g_autofree char *dataset = zfs_dataset(section, name);

    if (snapshot == NULL) {
        zfs_release_all(dataset);
        return;
    }
    g_autofree char *what = g_strconcat(dataset, "@", snapshot, NULL);
    ZFS(NULL, "release", HOLD_TAG, what);
}

bool
zfs_defer(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *dataset = zfs_dataset(section, name);
    g_autofree char *what = g_strconcat(dataset, "@", snapshot, NULL);

    ZFS(NULL, "release", HOLD_TAG, what);
    return ZFS(error, "destroy", "-d", what);
}

bool
zfs_free_snapshot_name(const char *snapshot, GError **error)
{
    g_autofree char *type = zfs_get_one(snapshot, "type", NULL);

    return type == NULL || zfs_fork_detach(snapshot, error);
}

bool
zfs_free_deferred_name(const char *snapshot)
{
    g_autofree char *deferred = zfs_get_one(snapshot, "defer_destroy", NULL);

    return g_strcmp0(deferred, "on") == 0 && zfs_fork_detach(snapshot, NULL);
}

/* ------------------------------------------------------------------ temporary datasets */

static bool
park(const QSection *section, const char *dataset, GError **error)
{
    g_autofree char *room = zfs_dataset(section, ZFS_STAGE_ROOM);
    g_autofree char *parking = g_strconcat(zfs_pool(section), "/" ZFS_PARKING, NULL);
    g_autofree char *parked = g_strdup_printf("%s%s-%" G_GINT64_FORMAT, parking,
                                              strrchr(dataset, '/'), g_get_real_time());
    g_autofree char *mounted = zfs_get_one(dataset, "mounted", NULL);

    if ((g_strcmp0(mounted, "yes") == 0 && !zfs_insist("unmount", dataset, NULL, error))
        || !ZFS(error, "create", "-p", "-o", "mountpoint=none", room)
        || !ZFS(error, "create", "-p", parking) || !zfs_insist("rename", dataset, parked, error)) {
        return false;
    }
    ZFS(NULL, "set", "refreservation=none", parked); /* it only costs space if this fails */
    q_notice("%s has a snapshot that is held or cloned, and is kept as %s until that ends", dataset,
             parked);
    return true;
}

bool
zfs_discard(const QSection *section, const char *dataset, GError **error)
{
    if (ZFS(NULL, "destroy", "-r", dataset)) {
        return true;
    }
    zfs_release_all(dataset);
    g_autoptr(GPtrArray) held = held_snapshots(dataset);
    g_autoptr(GError) cause = NULL;
    if (held->len > 0) {
        return park(section, dataset, error);
    }
    if (zfs_destroy(dataset, &cause)) {
        return true;
    }
    return strstr(q_error_quote(cause), "dependent clones") != NULL
               ? park(section, dataset, error)
               : q_propagate_error(error, &cause);
}

void
zfs_sweep(const QSection *section)
{
    g_autofree char *parking = g_strconcat(zfs_pool(section), "/" ZFS_PARKING, NULL);
    g_autoptr(GHashTable) found = zfs_get(parking, "type", true, NULL);
    GHashTableIter iter;
    gpointer what;

    if (found == NULL) {
        return;
    }
    g_hash_table_iter_init(&iter, found);
    while (g_hash_table_iter_next(&iter, &what, NULL)) {
        if (strcmp(what, parking) == 0 || strchr(what, '@') != NULL) {
            continue;
        }
        /* A failed `destroy -r` may still destroy the tool's other snapshots. */
        g_autoptr(GPtrArray) held = held_snapshots(what);
        if (held->len == 0) {
            ZFS(NULL, "destroy", "-r", what);
        }
    }
}
