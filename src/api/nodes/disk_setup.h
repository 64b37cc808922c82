#pragma once
#include "api/method.h"

/* /nodes/{node}/disks: creating and destroying pools and file systems, and wiping disks. */
extern const ApiMethod *const api_nodes_disk_setup_methods[];
