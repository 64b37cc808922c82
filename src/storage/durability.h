#pragma once
#include "storage/storage.h"

/* Whether a flush of a volume reaches stable storage, as far as this node's settings show it: ZFS's
 * property `sync`, and mount options. Each storage is queried once, so the results go stale. */
typedef struct StorageDurability StorageDurability;

StorageDurability *storage_durability_new(StorageSet *set); /* @set: borrowed */
void storage_durability_free(StorageDurability *durability);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageDurability, storage_durability_free)

/**
 * storage_durability_check:
 * @volid: if the volume does not exist, the settings that it would inherit count
 * @reason: (out) (transfer full): why its writes are not durable; NULL: nothing suggests that
 *
 * Errors: the storage is unknown, or does not respond
 */
[[nodiscard]] bool storage_durability_check(StorageDurability *durability, const char *volid,
                                            char **reason, GError **error);
