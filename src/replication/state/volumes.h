#pragma once
#include "guest/core/config.h"
#include "storage/storage.h"

/** replication_foreign: (transfer full) (nullable): a disk in @section that a job would have to
 * copy and cannot, since it is on no storage: "scsi1" */
char *replication_foreign(const GuestSection *section);

/**
 * replication_volumes:
 *
 * What a copy of the guest needs: its disks, EFI and TPM state, unused and pending ones, those that
 * snapshots use; on storages of this node alone. Not: what is shared, CD-ROMs, and unless @all is
 * asked for, `replicate=0`. A volume that is not attached is left out if its storage was removed,
 * and unless @all, also if that is disabled or not meant for this node.
 *
 * Errors: Q_ERROR_INVALID: unless @all, replication_foreign()
 * Returns: (transfer full) (element-type utf8): volume ids, sorted
 */
GPtrArray *replication_volumes(StorageSet *set, const GuestConfig *config, uint32_t vmid, bool all,
                               GError **error);

/** replication_needed_volumes: (transfer full) (element-type utf8): those of replication_volumes()
 *  without which the VM cannot start (needs/needs.h) */
GPtrArray *replication_needed_volumes(StorageSet *set, const GuestConfig *config, uint32_t vmid,
                                      bool all);

/** replication_present_volumes: replication_volumes() without those that the VM does not need and
 *  this node does not have: an unused disk may have stayed on the node that the VM was recovered
 *  from. Asks the storages. */
GPtrArray *replication_present_volumes(StorageSet *set, const GuestConfig *config, uint32_t vmid,
                                       bool all, GError **error);

/** replication_data_disks: (transfer full) (element-type utf8): the replicated volumes that are
 *  attached to a disk controller. These carry the VM's position. */
GPtrArray *replication_data_disks(StorageSet *set, const GuestConfig *config, uint32_t vmid);

/** replication_discarding_drives: (transfer full) (element-type GuestDrive): the replicated disks
 *  with discard=on. A synchronous job drops their discards. */
GPtrArray *replication_discarding_drives(StorageSet *set, const GuestConfig *config, uint32_t vmid);

/** replication_storage_is_removed: the storage of @volid is not defined any more. */
bool replication_storage_is_removed(StorageSet *set, const char *volid);

/** replication_volume_is_lost: its storage does not respond, as the storage monitor reports. */
bool replication_volume_is_lost(StorageSet *set, const char *volid);

/** replication_storage_is_lost: of any of @volids (nullable), as the storage monitor reports. */
bool replication_storage_is_lost(StorageSet *set, GPtrArray *volids);
