#pragma once
#include "api/call.h"

/** api_storage_check_no_replicas: whether the storage @id may be marked as shared. HA would take a
 *  replica there for the VM's disk, which has the same name. */
[[nodiscard]] bool api_storage_check_no_replicas(ApiCall *call, const char *id, GError **error);
