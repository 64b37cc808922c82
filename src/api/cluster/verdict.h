#pragma once
#include "api/method.h"

extern const ApiMethod api_cluster_verdict;
extern const ApiMethod api_cluster_verdict_accept;
extern const ApiMethod api_cluster_verdict_reopen;
extern const ApiMethod *const api_cluster_verdict_methods[];

/** api_check_cluster: (transfer full): verdict_check() as the caller may see it, with "groups".
 *  @all: with all findings, and without groups. @doctor: (out) (optional): see doctor_result() */
JsonObject *api_check_cluster(ApiCall *call, bool all, JsonObject **doctor, GError **error);
