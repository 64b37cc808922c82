#pragma once
#include "api/method.h"

/* /nodes/{node}/disks: physical disks, their SMART data, and ZFS pools. */
extern const ApiMethod *const api_nodes_disks_methods[];
