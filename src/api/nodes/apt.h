#pragma once
#include "api/method.h"

/* /nodes/{node}/apt: pending package updates. */
extern const ApiMethod *const api_nodes_apt_methods[];
