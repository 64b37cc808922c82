#pragma once
#include "api/storage/methods.h"
#include "base/section_config.h"
#include "storage/storage.h"

/** api_storage_volid: "STORAGE:NAME", or NAME with @storage apart; both must agree.
 *  Returns: (transfer full) */
char *api_storage_volid(const char *storage, const char *volume, GError **error);

/** api_storage_may: Errors: Q_ERROR_DENIED unless the caller has @privilege on the volume's storage
 */
[[nodiscard]] bool api_storage_may(ApiCall *call, const char *volid, const char *privilege,
                                   GError **error);

/* Each adds to @txn, so that a storage and what belongs to it come and go at once. */

/** storage_keep_secrets: writes the passwords and keyrings in @keys (name -> value); those in
 *  @removed (nullable) go. */
void storage_keep_secrets(CfsClient *cfs, CfsTxn *txn, const QSection *section, GHashTable *keys,
                          char **removed);
void storage_drop_secrets(CfsClient *cfs, CfsTxn *txn, const char *id);

/** storage_drop_rights: in ACLs and pools: who had some must not have them on a later storage of
 *  that name. */
void storage_drop_rights(CfsClient *cfs, CfsTxn *txn, const char *id);

/* Whether the caller may see @volume in a list, or all volumes of the storage of @id. */
[[nodiscard]] bool api_storage_may_see(ApiCall *call, const StorageVolume *volume);
[[nodiscard]] bool api_storage_may_see_all(ApiCall *call, const char *id);

extern const ApiMethod api_storage_types;
