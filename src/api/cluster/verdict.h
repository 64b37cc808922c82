#pragma once
#include "api/method.h"

extern const ApiMethod api_cluster_verdict;
extern const ApiMethod api_cluster_verdict_accept;
extern const ApiMethod api_cluster_verdict_reopen;
extern const ApiMethod *const api_cluster_verdict_methods[];

/** api_check_cluster: (transfer full): verdict_check() as the caller may see it.
 *  @all: else the verdict has only the first findings of each kind */
JsonObject *api_check_cluster(ApiCall *call, bool all, GError **error);
