#pragma once
#include "api/method.h"

extern const ApiMethod api_ha_protect;
extern const ApiMethod api_ha_protect_preview;

/** api_ha_protect_vm: the same work within another task on the VM's node. Checks the permissions.
 */
bool api_ha_protect_vm(ApiCall *call, uint32_t vmid, GError **error);
