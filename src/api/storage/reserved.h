#pragma once
#include "api/method.h"

/** api_storage_check_reserved: only root may give a storage a directory that holds the cluster's
 *  keys, since a storage's users can read its files. @before, @after: texts of storage.cfg */
bool api_storage_check_reserved(ApiCall *call, const char *before, const char *after,
                                GError **error);
