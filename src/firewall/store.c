#include "firewall/store.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "firewall/core/inputs.h"

/* @entries: (out): NULL if there is no such directory */
static bool
list_directory(CfsClient *cfs, const char *path, GPtrArray **entries, GError **error)
{
    g_autoptr(GError) cause = NULL;

    *entries = cfs_list(cfs, path, &cause);
    if (*entries == NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_prefixed_error(error, g_steal_pointer(&cause), "cannot list %s: ", path);
        return false;
    }
    return true;
}

static bool
make_directory(CfsClient *cfs, CfsTxn *txn, const char *path, GError **error)
{
    g_autoptr(GPtrArray) entries = NULL;

    if (!list_directory(cfs, path, &entries, error)) {
        return false;
    }
    if (entries == NULL) {
        cfs_txn_if_version(txn, path, CFS_ABSENT);
        cfs_txn_mkdir(txn, path);
    }
    return true;
}

bool
fw_store_make_directories(CfsClient *cfs, CfsTxn *txn, const char *path, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(path);

    return make_directory(cfs, txn, "firewall", error)
           && make_directory(cfs, txn, FW_GOOD_DIR, error)
           && (!g_str_has_prefix(path, "sdn/") || make_directory(cfs, txn, "sdn", error))
           && (strcmp(parent, "firewall") == 0 || make_directory(cfs, txn, parent, error));
}

void
fw_store_remove(CfsTxn *txn, const char *path, uint64_t version)
{
    cfs_txn_if_version(txn, path, version);
    if (version != CFS_ABSENT) {
        cfs_txn_remove(txn, path);
    }
}

bool
fw_store_copy_guest(CfsClient *cfs, uint32_t from, uint32_t to, GError **error)
{
    g_autofree char *source = fw_guest_path(from), *target = fw_guest_path(to);
    g_autofree char *source_good = fw_good_path(source), *target_good = fw_good_path(target);
    g_autofree char *text = cfs_read_or_empty(cfs, source, NULL, error);
    g_autofree char *good = text != NULL ? cfs_read_or_empty(cfs, source_good, NULL, error) : NULL;

    if (good == NULL) {
        return q_prefix_error(error, "cannot copy the firewall rules of VM %u: ", from);
    }
    if (fw_text_is_blank(text)) {
        return true;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_write(txn, target, text);
    /* Otherwise quorate-netd makes the good version, and a large file need not be sent twice. */
    if (*good != '\0' && strcmp(good, text) != 0) {
        cfs_txn_write(txn, target_good, good);
    }
    return cfs_txn_commit(cfs, txn, NULL, error)
           || q_prefix_error(error, "cannot copy the firewall rules of VM %u: ", from);
}

/* Removes the file @name in @directory, and with @suffixes all whose names begin with @name. */
static bool
remove_named(CfsClient *cfs, CfsTxn *txn, const char *directory, const char *name, bool suffixes,
             GError **error)
{
    g_autoptr(GPtrArray) entries = NULL;

    if (!list_directory(cfs, directory, &entries, error)) {
        return false;
    }
    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (!entry->is_dir
            && (suffixes ? g_str_has_prefix(entry->name, name) : strcmp(entry->name, name) == 0)) {
            g_autofree char *path = g_strconcat(directory, "/", entry->name, NULL);
            cfs_txn_remove(txn, path);
        }
    }
    return true;
}

bool
fw_store_remove_guest(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, GError **error)
{
    g_autofree char *name = g_strdup_printf("%u.fw", vmid);

    return remove_named(cfs, txn, "firewall", name, false, error)
           && remove_named(cfs, txn, FW_GOOD_DIR, name, true, error);
}
