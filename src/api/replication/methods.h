#pragma once
#include "api/section_file.h"

/* Replication: the jobs of the cluster, and how those of a node are doing. */
extern const ApiSectionFile api_replication_jobs;
extern const ApiMethod api_replication_copies;
extern const ApiMethod api_replication_diverged_restore;
extern const ApiMethod api_replication_diverged_export_task;
extern const ApiMethod api_replication_diverged_discard_task;
extern const ApiMethod api_replication_status;       /* of a node */
extern const ApiMethod api_replication_job;          /* folder of one job */
extern const ApiMethod api_replication_job_status;   /* of one job */
extern const ApiMethod api_replication_log;          /* of its last run */
extern const ApiMethod api_replication_schedule_now; /* and retry */
extern const ApiMethod api_replication_verify;
extern const ApiMethod api_replication_repair;
extern const ApiMethod api_replication_accept_replaced;
/* of pvesr: on this node */
extern const ApiMethod api_replication_run;
extern const ApiMethod api_replication_accept_copy;
extern const ApiMethod api_replication_diverged;
extern const ApiMethod api_replication_diverged_export;
extern const ApiMethod api_replication_diverged_discard;

extern const ApiMethod *const api_replication_methods[];
