#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/core/drive.h"

/*
 * The disks that a VM has, as commands and starts have left them (D3). An editor does not change
 * this list, so it shows a line that was deleted from the VM's file. A VM has a list while it has a
 * disk, from cluster version 6 on.
 */

#define DISK_LIST_DIR "priv/disk-lists" /* VMID */

typedef struct {
    char *key;
    char *volume;
    bool is_key_reused; /* its key now has another listed disk, as after a command */
} ListedDisk;

/** disk_list_lacking: the listed disks that @file has neither attached nor as unused.
 *  Returns: (transfer full) (element-type ListedDisk). Errors: Q_ERROR_CONFLICT: @file is outdated
 */
GPtrArray *disk_list_lacking(CfsClient *cfs, const GuestFile *file, GError **error);

/** disk_list_amend: for every @txn that writes @text as the configuration of VM @vmid, on condition
 *  of the file's version. A disk that the file lacks already stays listed. */
[[nodiscard]] bool disk_list_amend(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const char *text,
                                   GError **error);

typedef bool DiskListFilter(const ListedDisk *lacking, gpointer data);

/** disk_list_update: creates the list if necessary, and adds the disks that an editor has added.
 *  @file: (nullable): NULL if the VM no longer exists
 *  @stays: which of the disks that @file lacks stay listed */
[[nodiscard]] bool disk_list_update(CfsClient *cfs, uint32_t vmid, const GuestFile *file,
                                    DiskListFilter *stays, gpointer data, GError **error);

/** disk_list_accept: the VM has only the disks of its file from now on. It logs the others. */
[[nodiscard]] bool disk_list_accept(const GuestCall *call, GError **error);
