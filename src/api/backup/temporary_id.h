#pragma once
#include "api/call.h"

/** api_backup_choose_temporary_id: the ID for the rehearsal of @archive.
 *  @vmid: (inout): stays if it is suitable */
bool api_backup_choose_temporary_id(ApiCall *call, const char *archive, uint32_t *vmid,
                                    GError **error);
