#pragma once
#include "api/method.h"

/* Around every method that can take an HA VM's protection away. */
typedef struct ApiProtection ApiProtection;

/** api_protection_begin: @texts: the call's parameters by name.
 *  Returns: (transfer full) (nullable): NULL if the method affects no HA VM */
ApiProtection *api_protection_begin(ApiCall *call, GHashTable *texts);

/** api_protection_warn: after the method has succeeded. @protection: (nullable) */
void api_protection_warn(ApiCall *call, const ApiProtection *protection);

void api_protection_free(ApiProtection *protection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ApiProtection, api_protection_free)
