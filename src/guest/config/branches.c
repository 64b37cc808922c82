#include "guest/config/branches.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "cfs/client/read_optional.h"

enum { UPDATE_TRIES = 5 };

DataHistory *
guest_branches_read(CfsClient *cfs, uint32_t vmid, uint64_t *version, GError **error)
{
    g_autofree char *path = data_history_path(vmid);
    g_autofree char *text = NULL;

    return cfs_read_optional(cfs, path, &text, version, error) ? data_history_parse(text) : NULL;
}

static void
write_in(CfsTxn *txn, uint32_t vmid, const char *text, uint64_t version)
{
    g_autofree char *path = data_history_path(vmid);

    cfs_txn_if_version(txn, path, version);
    cfs_txn_write(txn, path, text);
}

static bool
update_once(CfsClient *cfs, uint32_t vmid, GuestBranchesEdit edit, gpointer data, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, &version, error);
    g_autofree char *before = history != NULL ? data_history_text(history) : NULL;
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    if (history == NULL || !edit(history, txn, data, error)) {
        return false;
    }
    g_autofree char *after = data_history_text(history);
    if (strcmp(before, after) == 0) {
        return true;
    }
    if (version == CFS_ABSENT) {
        cfs_try_mkdir(cfs, "ha");
        cfs_try_mkdir(cfs, DATA_HISTORY_DIR);
    }
    write_in(txn, vmid, after, version);
    return cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
}

bool
guest_branches_update(CfsClient *cfs, uint32_t vmid, GuestBranchesEdit edit, gpointer data,
                      GError **error)
{
    for (int tries = 1;; tries++) {
        g_autoptr(GError) cause = NULL;

        if (update_once(cfs, vmid, edit, data, &cause)) {
            return true;
        }
        if (!g_error_matches(cause, Q_ERROR, Q_ERROR_CONFLICT) || tries == UPDATE_TRIES) {
            q_propagate_error(error, &cause);
            return q_prefix_error(error, "cannot update the data history of VM %u: ", vmid);
        }
    }
}

bool
guest_branches_migrate_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const char *migration,
                          const char *node, const char *boot, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, &version, error);

    if (history != NULL && data_history_migrated(history, migration, node, boot)) {
        g_autofree char *text = data_history_text(history);

        write_in(txn, vmid, text, version);
    }
    return history != NULL;
}

bool
guest_branches_remove(CfsClient *cfs, uint32_t vmid, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, &version, error);
    g_autofree char *path = data_history_path(vmid);

    if (history == NULL || version == CFS_ABSENT) {
        return history != NULL;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_remove(txn, path);
    return cfs_txn_commit(cfs, txn, NULL, error);
}
