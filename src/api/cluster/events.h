#pragma once
#include "api/method.h"

extern const ApiMethod *const api_cluster_events_methods[];
