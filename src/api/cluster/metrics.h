#pragma once
#include "api/method.h"

/* GET /metrics. It is not below /api2, and so not in the table: quorate-apid calls it directly, and
 * sends its text as it is. */
extern const ApiMethod api_metrics_prometheus;

extern const ApiMethod api_cluster_doctor;
extern const ApiMethod *const api_cluster_metrics_methods[];
