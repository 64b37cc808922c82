#include <string.h>
#include "cfs/core/diff.h"
#include "cfs/core/update_priv.h"

/* Sends a write of a whole file as its difference from the version that the update requires. */

enum { DIFF_FROM_BYTES = 4096 };

bool
update_may_use_reserve(const char *path)
{
    return strcmp(path, "ha/manager_status") == 0
           || (g_str_has_prefix(path, "nodes/") && g_str_has_suffix(path, "/lrm_status"));
}

static bool
requires_version(const Update *update, const char *path, uint64_t version)
{
    for (guint i = 0; i < update->conditions->len; i++) {
        const UpdateCondition *condition = &g_array_index(update->conditions, UpdateCondition, i);

        if (condition->kind == IF_VERSION && strcmp(condition->name, path) == 0) {
            return condition->version == version;
        }
    }
    return false;
}

static bool
is_changed_before(const Update *update, guint index, const char *path)
{
    for (guint i = 0; i < index; i++) {
        const UpdateChange *change = &g_array_index(update->changes, UpdateChange, i);

        if (g_strcmp0(change->text[0], path) == 0 || g_strcmp0(change->text[1], path) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns: (transfer full): NULL if the change is better sent as it is */
static GBytes *
diff_of_change(const Update *update, guint index, const Tree *tree)
{
    const UpdateChange *change = &g_array_index(update->changes, UpdateChange, index);

    if (change->kind != CHANGE_WRITE) {
        return NULL;
    }
    const char *path = change->text[0];
    size_t bytes = g_bytes_get_size(change->data);
    bool is_status = update_may_use_reserve(path);
    const TreeEntry *entry = (is_status || bytes >= DIFF_FROM_BYTES) && bytes <= TREE_FILE_MAX
                                 ? tree_lookup(tree, path)
                                 : NULL;

    if (entry == NULL || entry->type != TREE_FILE || !requires_version(update, path, entry->version)
        || is_changed_before(update, index, path)) {
        return NULL;
    }
    g_autoptr(GBytes) diff = diff_make(entry->data, change->data);
    return is_status || g_bytes_get_size(diff) < bytes ? g_steal_pointer(&diff) : NULL;
}

bool
update_use_diffs(Update *update, const Tree *tree)
{
    bool any = false;

    for (guint i = 0; i < update->changes->len; i++) {
        UpdateChange *change = &g_array_index(update->changes, UpdateChange, i);
        GBytes *diff = diff_of_change(update, i, tree);

        if (diff != NULL) {
            g_bytes_unref(change->data);
            change->data = diff;
            change->kind = CHANGE_DIFF;
            any = true;
        }
    }
    return any;
}
