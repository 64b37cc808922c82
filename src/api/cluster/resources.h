#pragma once
#include "api/method.h"

/* /cluster itself, and what is asked of it all the time: resources, nextid, log. */
extern const ApiMethod api_cluster_index;
extern const ApiMethod api_cluster_resources;
extern const ApiMethod api_cluster_nextid;
extern const ApiMethod api_cluster_log;
extern const ApiMethod api_cluster_jobs; /* jobs.c */
extern const ApiMethod api_cluster_schedule_analyze;
extern const ApiMethod *const api_cluster_resources_methods[];
