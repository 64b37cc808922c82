#pragma once
#include "cfs/client/client.h"

/* Parts of updates that write firewall files. Each adds its own conditions to @txn. */

/** fw_store_make_directories: those that the file @path and its good version need */
bool fw_store_make_directories(CfsClient *cfs, CfsTxn *txn, const char *path, GError **error);

/** fw_store_remove: removes @path, which has @version; with CFS_ABSENT it must stay absent */
void fw_store_remove(CfsTxn *txn, const char *path, uint64_t version);

/** fw_store_remove_guest: the file of a VM, its good version, and a change that awaits its undo */
bool fw_store_remove_guest(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, GError **error);

/** fw_store_copy_guest: gives VM @to the file of VM @from, if it has one, in an update of its own
 */
bool fw_store_copy_guest(CfsClient *cfs, uint32_t from, uint32_t to, GError **error);
