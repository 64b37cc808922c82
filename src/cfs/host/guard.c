#include "cfs/host/guard.h"
#include <string.h>
#include "cfs/client/datacenter.h"
#include "cluster/corosync_conf.h"
#include "ha/core/model/env.h"
#include "ha/core/model/resource_limits.h"
#include "ha/core/model/timing.h"

static char *
text_of(GBytes *bytes)
{
    gsize length;
    const char *data = g_bytes_get_data(bytes, &length);

    return g_strndup(length > 0 ? data : "", length);
}

static char *
text_at(const Tree *tree, const char *path)
{
    const TreeEntry *entry = tree_lookup(tree, path);

    return entry != NULL && entry->type == TREE_FILE ? text_of(entry->data) : NULL;
}

/* S38: with these times HA keeps its promises. */
static bool
fits_ha(const Tree *tree, const CorosyncConf *conf, GError **error)
{
    g_autofree char *text = text_at(tree, DATACENTER_FILE);
    HaDatacenter *datacenter = datacenter_parse_ha(text, NULL);
    HaTiming timing;

    bool fits = datacenter_ha_timing(datacenter, conf, &timing, error);
    ha_datacenter_free(datacenter);
    return fits;
}

/* Where HA works now, it must afterwards. */
static bool
keeps_ha(const Tree *tree, const CorosyncConf *old, const CorosyncConf *fresh, GError **error)
{
    g_autofree char *resources = text_at(tree, CFS_RESOURCES_PATH);

    return resources == NULL || resources[0] == '\0' || !fits_ha(tree, old, NULL)
           || fits_ha(tree, fresh, error)
           || q_prefix_error(error,
                             "HA would stop (or remove its VMs from 'ha/resources.cfg' first): ");
}

bool
cfs_is_guarded(const char *path)
{
    return strcmp(path, CFS_GUARDED_PATH) == 0 || strcmp(path, CFS_RESOURCES_PATH) == 0;
}

bool
cfs_guard_content(const Tree *tree, const char *path, GBytes *content, const char *node,
                  Update *update, GError **error)
{
    if (strcmp(path, CFS_RESOURCES_PATH) == 0) {
        g_autofree char *before = text_at(tree, path);
        g_autofree char *after = text_of(content);

        return ha_resources_fit(before, after, error);
    }
    if (strcmp(path, CFS_GUARDED_PATH) != 0) {
        return true;
    }
    const TreeEntry *present = tree_lookup(tree, path);
    bool is_file = present != NULL && present->type == TREE_FILE;
    g_autofree char *old_text = is_file ? text_of(present->data) : NULL;
    g_autofree char *new_text = text_of(content);

    /* A file that is no configuration (an empty one just made) is no measure for its successor. */
    g_autoptr(CorosyncConf) old = old_text != NULL ? corosync_conf_parse(old_text, NULL) : NULL;
    if (old == NULL || !corosync_conf_check(old, NULL, NULL)) {
        g_clear_pointer(&old_text, g_free);
    }
    g_autoptr(CorosyncConf) fresh = NULL;
    if (!corosync_conf_check_change(old_text, new_text, node, &fresh, error)
        || (old_text != NULL && !keeps_ha(tree, old, fresh, error))) {
        return q_prefix_error(error, "refusing to change '%s': ", path);
    }
    update_if_version(update, path, present != NULL ? present->version : 0);
    return true;
}

bool
cfs_guard_remove(const char *path, bool local, GError **error)
{
    return local || strcmp(path, CFS_GUARDED_PATH) != 0
           || q_set_error(error, Q_ERROR_DENIED,
                          "refusing to remove '%s': every node would become a cluster of its own; "
                          "use 'pvecm leave' or 'pvecm delnode'",
                          path);
}

bool
cfs_guard_rename(const Tree *tree, const char *from, const char *to, const char *node, bool local,
                 Update *update, GError **error)
{
    const TreeEntry *source = tree_lookup(tree, from);

    if (source != NULL && strcmp(from, to) != 0 && !cfs_guard_remove(from, local, error)) {
        return false;
    }
    if (!cfs_is_guarded(to) || source == NULL || source->type != TREE_FILE
        || strcmp(from, to) == 0) {
        return true; /* what else is wrong with it, the update says */
    }
    if (strcmp(to, CFS_GUARDED_PATH) == 0) {
        update_if_version(update, from, source->version);
    }
    return cfs_guard_content(tree, to, source->data, node, update, error);
}
