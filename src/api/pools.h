#pragma once
#include "api/access/methods.h"

/* Pools: guests and storages under one name, for permissions. */
extern const ApiMethod api_pools_list;
extern const AccessChangeMethod api_pools_create;
extern const AccessChangeMethod api_pools_update;
extern const AccessChangeMethod api_pools_delete;
extern const ApiMethod *const api_pools_methods[];
