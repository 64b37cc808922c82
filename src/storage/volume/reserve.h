#pragma once
#include "guest/operation/core/effect.h"
#include "storage/identity.h"

/*
 * The names of new volumes. An entry in a VM's journal reserves its volume's name until that volume
 * is attached or deleted, so that a cleanup never finds another volume under it.
 */

/** StorageRecord: called under the storage's lock with the ID of a volume that does not exist yet.
 *  After a failure it is not created. */
typedef bool (*StorageRecord)(const char *volid, gpointer data, GError **error);

/* What a new volume holds. */
typedef enum : uint8_t {
    STORAGE_FILL_ZEROS,
    /* Anything, unless the storage has STORAGE_CAN_SPARSE: the caller writes all of its size, and
     * has recorded that the volume is to be deleted otherwise. */
    STORAGE_FILL_BY_COPY,
} StorageFill;

/* As storage_alloc() and storage_clone(). A linked clone's @record gets "STORAGE:NAME". */
char *storage_alloc_recorded(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                             const char *name, const char *format, uint64_t size_bytes,
                             StorageFill fill, StorageRecord record, gpointer data, GError **error);
char *storage_clone_recorded(StorageSet *set, CfsClient *cfs, const char *volid,
                             const char *snapshot, uint32_t vmid, StorageRecord record,
                             gpointer data, GError **error);

/** storage_journal_entries: (transfer full) (element-type Effect): of all VMs. @cfs: (nullable) */
GPtrArray *storage_journal_entries(CfsClient *cfs, GError **error);

/** storage_volume_is_unfinished: @volid is the target of a copy that has not finished, and can hold
 *  the data of a deleted disk (D6). */
[[nodiscard]] bool storage_volume_is_unfinished(StorageSet *set, const GPtrArray *journal,
                                                const char *volid);

/** storage_effect_matches: applies @test, such as effect_reserves(), also across storages that
 *  share their names because they are on one directory, dataset or volume group. */
typedef bool (*StorageEffectTest)(const Effect *effect, const char *volid);
bool storage_effect_matches(VolumeResolver *resolver, StorageEffectTest test, const Effect *effect,
                            const char *volid);

/** storage_next_name: (transfer full): the first "vm-VMID-disk-N" that no volume has.
 *  @cfs: (nullable): and that is neither reserved nor in the VM's configuration */
char *storage_next_name(Storage *storage, CfsClient *cfs, uint32_t vmid, GError **error);

/** storage_choose_name: under the storage's lock. @name: (inout) (transfer full): NULL for the next
 *  free one; it may stay NULL without a @record. Errors: Q_ERROR_EXISTS: it is taken or reserved */
bool storage_choose_name(StorageSet *set, Storage *storage, CfsClient *cfs, uint32_t vmid,
                         const char *format, char **name, StorageRecord record, gpointer data,
                         GError **error);
