#pragma once
#include "api/method.h"

/** api_storage_check_reserved: only root may give a storage a directory with system files or keys,
 *  since its users can read and delete files there. What is stored already is not checked.
 *  It also applies api_storage_check_trust().
 *  @before, @after: texts of storage.cfg */
[[nodiscard]] bool api_storage_check_reserved(ApiCall *call, const char *before, const char *after,
                                              GError **error);

/** api_mapping_check_reserved: the same for two texts of mapping/directory.cfg */
[[nodiscard]] bool api_mapping_check_reserved(ApiCall *call, const char *before, const char *after,
                                              GError **error);
