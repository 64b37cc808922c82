#pragma once
#include "api/method.h"
#include "storage/core/storage_cfg.h"

/* Only root decides where the files of a trusted storage come from (storage/core/trust.h). */

/** api_storage_limit_trust: sets `trusted 0` in @config if another user than root has just defined
 *  storage @id, or given it other files. @before: the text of storage.cfg before that change.
 *  @loses_trust: (out): whether it had been a trusted storage */
bool api_storage_limit_trust(ApiCall *call, const char *before, StorageConfig *config,
                             const char *id, bool *loses_trust, GError **error);

/** api_storage_check_trust: for a change by another user than root. @stored: (nullable)
 *  Errors: Q_ERROR_DENIED if it makes a storage trusted, or gives a trusted one other files */
[[nodiscard]] bool api_storage_check_trust(const QSection *stored, const QSection *section,
                                           GError **error);
