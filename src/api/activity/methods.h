#pragma once
#include "api/method.h"

/* What has happened in the cluster: `pvecm events` and `pvecm summary`. */
extern const ApiMethod api_activity_events, api_activity_summary;
extern const ApiMethod *const api_activity_methods[];
