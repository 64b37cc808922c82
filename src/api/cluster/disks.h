#pragma once
#include "api/method.h"

/* POST /cluster/disks: a pool of one name on several nodes, as one task. */
extern const ApiMethod *const api_cluster_disks_methods[];
