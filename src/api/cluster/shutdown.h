#pragma once
#include "api/method.h"

/* The shutdown of the whole cluster. */
extern const ApiMethod *const api_cluster_shutdown_methods[];
extern const ApiMethod api_cluster_shutdown, api_cluster_shutdown_status;
