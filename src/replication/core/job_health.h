#pragma once
#include "base/data_history.h"
#include "base/json.h"

/* G9: a job is OK or in sync only while its target reports a replica that HA would use. */

/* A target confirms a replica at the end of a run, and publishes it a moment later. */
enum { JOB_HEALTH_GRACE_S = 5 };

typedef struct {
    const char *target;
    bool online;
    JsonObject *row;            /* (nullable): of the VM, in the target's status key "replica" */
    const DataHistory *history; /* (nullable) */
    const char *session;        /* (nullable): of the record that says that it is in sync */
    int64_t run_start_s;        /* of the last successful run */
    int64_t confirmed_s;        /* the end of that run, or when the job got in sync */
    int64_t max_loss_s;         /* of the VM; 0: as the schedule allows; negative: unlimited */
    int64_t now_s;
} JobEvidence;

/** job_health_problem: (transfer full) (nullable): why the job is not OK. */
char *job_health_problem(const JobEvidence *evidence);

/** replica_row_problem: (transfer full) (nullable): why no VM should start from the replica that
 *  @row describes, whatever its age. */
char *replica_row_problem(JsonObject *row);
int64_t replica_row_time_s(JsonObject *row); /* 0: it has no data */
