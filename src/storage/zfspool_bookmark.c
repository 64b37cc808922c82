#include "storage/zfspool_bookmark.h"
#include <string.h>
#include "storage/zfspool_priv.h"

static bool
remove_bookmarks(const char *dataset, GError **error)
{
    g_autoptr(GHashTable) found = zfs_get(dataset, "type", true, error);
    g_autoptr(GList) names = found != NULL ? g_hash_table_get_keys(found) : NULL;

    for (const GList *item = names; item != NULL; item = item->next) {
        const char *separator = strchr(item->data, '#');

        if (separator != NULL && storage_is_point(separator + 1)
            && !ZFS(error, "destroy", item->data)) {
            return false;
        }
    }
    return found != NULL;
}

bool
zfs_bookmark_replace(const char *dataset, const char *point, GError **error)
{
    if (!remove_bookmarks(dataset, error)) {
        return false;
    }
    if (point == NULL) {
        return true;
    }
    g_autofree char *snapshot = g_strconcat(dataset, "@", point, NULL);
    g_autofree char *bookmark = g_strconcat(dataset, "#", point, NULL);
    /* A pool may lack the feature, or a tool has already pruned the snapshot. */
    ZFS(NULL, "bookmark", snapshot, bookmark);
    return true;
}
