#pragma once
#include "api/method.h"

/* /cluster/ha/fence-devices, and a node's fence agents and fence test. */
extern const ApiMethod *const api_ha_fence_device_methods[];
