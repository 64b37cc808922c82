#pragma once
#include "api/method.h"

/* CPU models of one's own: /etc/pve/virtual-guest/cpu-models.conf. */
extern const ApiMethod *const api_cluster_cpu_methods[];
extern const ApiMethod api_cluster_cpu_baseline;

/** api_cluster_cpu_models: Returns: (transfer full): a row for each model that the caller has a
 * right on, as GET answers them */
JsonArray *api_cluster_cpu_models(ApiCall *call, GError **error);
