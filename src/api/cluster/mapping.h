#pragma once
#include "api/method.h"

/* /cluster/mapping: names for PCI devices, USB devices and directories (guest/core/mapping.h). */
extern const ApiMethod *const api_cluster_mapping_methods[];
