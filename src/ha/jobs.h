#pragma once
#include "ha/core/model/env.h"
#include "task/task.h"

/*
 * What the local manager has done to a guest: start, stop, move, each as a task of this node
 * ("quorate task run UPID", the same path as `qm start`), and moving a running guest's processes
 * into a gate. Tasks outlive the manager; those of one before us are found again and counted as
 * busy.
 */
typedef struct HaJobs HaJobs;

typedef struct {
    /* A job of ours ended; @why (nullable): it failed. */
    void (*done)(uint64_t id, int rc, const char *why, gpointer data);
    void (*emit)(HaEvent *event, gpointer data); /* (transfer full) */
} HaJobsEvents;

/* How one kind of job is carried out. The code is in a higher layer; the program supplies it. */
typedef struct {
    const char *task_type;
    /** launch: starts a task of @task_type for @job without waiting, as task_start_async() does. */
    void (*launch)(const HaJob *job, const char *task_type, TaskStartedFunc started, gpointer data);
} HaAction;

typedef struct {
    HaAction start, stop, move;
} HaActions;

HaJobs *ha_jobs_new(const HaActions *actions, const HaJobsEvents *events, gpointer data);
void ha_jobs_free(HaJobs *jobs);

/** ha_jobs_adopt: finds tasks of a manager before us that still run. */
void ha_jobs_adopt(HaJobs *jobs);

/** ha_jobs_submit: as HaEnv's submit; @config (nullable): the service as committed. */
HaOutcome ha_jobs_submit(HaJobs *jobs, const HaJob *job, const HaConfig *config, int *rc);

/** ha_jobs_abort: as HaEnv's abort_job */
void ha_jobs_abort(HaJobs *jobs, uint64_t id);

/** ha_jobs_adopt_move: as HaEnv's adopt_move */
bool ha_jobs_adopt_move(HaJobs *jobs, const char *sid, uint64_t id);

/** ha_jobs_busy: adds the sids under way to the set @busy. */
void ha_jobs_busy(const HaJobs *jobs, GHashTable *busy);
