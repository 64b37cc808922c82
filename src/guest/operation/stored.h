#pragma once
#include "guest/operation/operation.h"
#include "storage/storage.h"

/*
 * Effects on volumes and lock words. Their entries are in /etc/pve, so they follow the VM, and the
 * update that commits the configuration removes them. All calls are for the running operation.
 */

/** operation_store: commits the entry. Do not cause @effect after a failure. */
bool operation_store(const GuestCall *call, const Effect *effect, GError **error) Q_MUST_CHECK;

/** operation_alloc: storage_alloc() of a volume that is deleted unless the configuration comes to
 *  name it. @name: (nullable): the next free one. Returns: (transfer full): the volume ID */
char *operation_alloc(const GuestCall *call, StorageSet *set, const char *storage, const char *name,
                      const char *format, uint64_t size_bytes, GError **error);

/** operation_alloc_target: likewise, for a copy that writes all @size_bytes. The volume reads as
 *  zero before that only with STORAGE_CAN_SPARSE, so that no block is written twice. */
char *operation_alloc_target(const GuestCall *call, StorageSet *set, const char *storage,
                             const char *format, uint64_t size_bytes, GError **error);

/** operation_resize: storage_resize(). Like operation_alloc(), it fails if a running HA VM exits
 *  while its new space is zeroed. */
bool operation_resize(const GuestCall *call, StorageSet *set, const char *volume,
                      uint64_t size_bytes, GError **error);

/** operation_link: likewise for storage_clone(). */
char *operation_link(const GuestCall *call, StorageSet *set, const char *base, const char *snapshot,
                     GError **error);

/* What an update of a VM's configuration adds to its journal. */
typedef struct {
    GPtrArray *dropped;  /* (nullable): volumes that it ceases to name, to be deleted */
    const Effect *begun; /* (nullable): an effect that it causes itself */
} OperationUpdate;

/** operation_amend: for every @txn that writes @text as the configuration of VM @vmid.
 *  @version: (out) (optional): of the journal that was read */
bool operation_amend(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const char *text,
                     OperationUpdate update, uint64_t *version, GError **error);
bool operation_journal_has_changed(CfsClient *cfs, uint32_t vmid, uint64_t version);

/** operation_reserve_vm: creates the VM's configuration with only `lock: @word`. The VM is removed
 *  unless that lock is removed. */
bool operation_reserve_vm(const GuestCall *call, const char *word, GError **error);

/** operation_check_unreserved: Errors: Q_ERROR_BUSY: an operation on another node fills @volume */
[[nodiscard]] bool operation_check_unreserved(CfsClient *cfs, StorageSet *set, uint32_t vmid,
                                              const char *volume, GError **error);

/** stored_read: (transfer full) (element-type Effect): the VM's entries in /etc/pve */
GPtrArray *stored_read(CfsClient *cfs, uint32_t vmid, uint64_t *version, GError **error);

/** stored_replace: commits @with (nullable) in place of the entry @id, or with a NULL @id adds it.
 *  Errors: Q_ERROR_NOT_FOUND: there is no such entry any more */
bool stored_replace(CfsClient *cfs, uint32_t vmid, const char *id, const Effect *with,
                    GError **error);

/** stored_remove: removes the entry of @kind for @volume, without undoing it. */
bool stored_remove(CfsClient *cfs, uint32_t vmid, EffectKind kind, const char *volume,
                   GError **error) Q_MUST_CHECK;

/** stored_abandon: no update can name the new @volume from now on. Fine if it has no entry. */
bool stored_abandon(CfsClient *cfs, uint32_t vmid, const char *volume, GError **error);

/** stored_identify: sets what tells @volume from a later one with its name. */
bool stored_identify(StorageSet *set, const char *volume, int64_t *size_bytes, int64_t *created,
                     GError **error);

/** stored_find_volume: (transfer full): the volume of VM @vmid with the storage and name of @name.
 *  Errors: Q_ERROR_NOT_FOUND */
char *stored_find_volume(StorageSet *set, uint32_t vmid, const char *name, GError **error);
