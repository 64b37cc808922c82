#pragma once
#include "api/method.h"

/* POST /nodes/{node}/softdog: the steps of docs/guide/fencing.md, "Software watchdog". */
extern const ApiMethod *const api_nodes_softdog_methods[];
