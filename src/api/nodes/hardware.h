#pragma once
#include "api/method.h"

/* /nodes/{node}/hardware: the PCI and USB devices that can be passed to a VM. */
extern const ApiMethod *const api_nodes_hardware_methods[];
