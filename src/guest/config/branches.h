#pragma once
#include "base/data_history.h"
#include "cfs/client/client.h"

/* The data history of a replicated VM (base/data_history.h) in the cluster filesystem. */

/** guest_branches_read: (transfer full): empty if the VM has none. @version: (out) (optional) */
DataHistory *guest_branches_read(CfsClient *cfs, uint32_t vmid, uint64_t *version, GError **error);

/** GuestBranchesEdit: changes @history, and may add conditions and changes to @txn. It is called
 *  again if another update came first. */
typedef bool (*GuestBranchesEdit)(DataHistory *history, CfsTxn *txn, gpointer data, GError **error);

/** guest_branches_update: commits the edit. Nothing is committed if it leaves @history as it is. */
bool guest_branches_update(CfsClient *cfs, uint32_t vmid, GuestBranchesEdit edit, gpointer data,
                           GError **error);

/** guest_branches_migrate_in: makes @txn, the commit of @migration, activate its branch, if any. */
bool guest_branches_migrate_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const char *migration,
                               const char *node, const char *boot, GError **error);

bool guest_branches_remove(CfsClient *cfs, uint32_t vmid, GError **error);
