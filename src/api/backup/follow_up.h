#pragma once
#include "api/method.h"
#include "backup/vm.h"

/* The options verify, sync-to and rehearse of a backup. Each is a task of its own, which is started
 * in the user's name after a VM's backup. */

/** api_follow_up_check: the storages. @storage: (nullable): of the backup */
[[nodiscard]] bool api_follow_up_check(ApiCall *call, GHashTable *given, const char *storage,
                                       GError **error);
[[nodiscard]] bool api_follow_up_check_privileges(ApiCall *call, GHashTable *given,
                                                  const char *storage, GError **error);

/** api_follow_up_run: BackupTask.follow_up, with an ApiCall as its data */
bool api_follow_up_run(gpointer call, const BackupRequest *request, BackupResult *result,
                       GError **error);
