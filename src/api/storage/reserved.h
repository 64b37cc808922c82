#pragma once
#include "api/method.h"

/** api_storage_check_reserved: only root may give a storage a directory with system files or keys,
 *  since its users can read and delete files there. What is stored already is not checked.
 *  @before, @after: texts of storage.cfg */
bool api_storage_check_reserved(ApiCall *call, const char *before, const char *after,
                                GError **error);
