#include <string.h>
#include "base/import_state.h"
#include "cfs/core/replica_priv.h"
#include "cfs/core/tree_priv.h"

/*
 * The VMs of an adopted database may still run on the cluster that it came from. It gets the files
 * by which `pvecm import` holds VMs back, before any daemon can read it. Equal databases stay
 * equal.
 */

static const struct {
    const char *path, *text;
} hold_files[] = {
    { IMPORT_STATE_FILE, IMPORT_ADOPTED "\n" },
    { "ha/manager_status", "{\"disarm\":{\"mode\":\"ignore\",\"state\":\"disarmed\"}}" },
    { "ha/crm_commands", "" },
};

/* @text: NULL for a directory, which stays if it exists.
 * Returns: (nullable): NULL if an entry of the other type has the name */
static const TreeEntry *
put_entry(Tree *tree, uint64_t parent, const char *name, const char *text)
{
    const TreeEntry *old = tree_child(tree, parent, name);
    TreeType type = text != nullptr ? TREE_FILE : TREE_DIR;

    if (old != nullptr && (old->type != type || type == TREE_DIR)) {
        return old->type == type ? old : nullptr;
    }
    TreeFigures figures = tree_figures(tree);
    uint64_t version = figures.version + 1;
    while (tree_find(tree, version) != nullptr) {
        version++;
    }
    TreeEntry *entry = tree_entry_new(old != nullptr ? old->inode : version, parent, version,
                                      figures.writer, figures.mtime_s, type, name,
                                      text != nullptr ? g_bytes_new(text, strlen(text)) : nullptr);
    tree_put(tree, entry);
    tree_entry_unref(entry);
    tree_set_figures(tree, version, figures.writer, figures.mtime_s);
    return tree_child(tree, parent, name);
}

static bool
put_file(Tree *tree, const char *path, const char *text)
{
    g_auto(GStrv) names = g_strsplit(path, "/", -1);
    uint64_t parent = TREE_ROOT;

    for (char **name = names; *name != nullptr; name++) {
        const TreeEntry *entry =
            put_entry(tree, parent, *name, name[1] == nullptr ? text : nullptr);

        if (entry == nullptr) {
            return false;
        }
        parent = entry->inode;
    }
    return true;
}

bool
adopt_hold_vms(Replica *r, GError **error)
{
    g_autoptr(GArray) guests = tree_guests(r->accepted->tree);

    for (size_t i = 0; guests->len > 0 && i < G_N_ELEMENTS(hold_files); i++) {
        if (!put_file(r->accepted->tree, hold_files[i].path, hold_files[i].text)) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "cannot adopt the database: a file or directory is in the way of "
                               "'%s'; use 'pvecm import'",
                               hold_files[i].path);
        }
        r->whole = r->keep_aside = true;
    }
    return true;
}
