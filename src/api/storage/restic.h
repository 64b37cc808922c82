#pragma once
#include "api/method.h"
#include "storage/storage.h"
#include "backup/restic/config_archives.h"

/* What the API has only for storages of the type restic. */

extern const ApiMethod api_storage_verify, api_storage_compact, api_storage_reclaim;

/**
 * api_storage_check_restic:
 * @section: (nullable): of a storage of any type, as it is about to be committed
 * @keys, @removed: (nullable): of the request
 * @key_digest: (out): set only for a new restic storage
 *
 * Checks the options and the password, and creates the catalog of a new storage.
 */
[[nodiscard]] bool api_storage_check_restic(ApiCall *call, const QSection *section, bool is_new,
                                            GHashTable *keys, char **removed,
                                            ResticIdText *key_digest, GError **error);

/** api_storage_describe_restic: adds to @row of the content list, if @volume is such a backup. */
void api_storage_describe_restic(const StorageVolume *volume, JsonObject *row);
