#pragma once
#include "cfs/client/client.h"

/*
 * Runs the background jobs of a daemon. Each job has its own thread, so one that blocks delays no
 * other, and none runs twice at a time. The runner connects to quorate-cfsd, retries a job that has
 * failed, and logs a repeated failure once. A runner and its jobs last as long as the process.
 */
typedef struct Runner Runner;
typedef struct RunnerJob RunnerJob;

/* The status key of a daemon's late jobs is this and its name: {JOB: when the run began, in unix
 * time}. It is absent if none is late. */
#define RUNNER_LATE_KEY "late-jobs/"

/* Without it, a run is skipped. */
typedef enum : uint8_t { JOB_NEEDS_CFSD, JOB_NEEDS_QUORUM, JOB_NEEDS_NOTHING } JobNeeds;

typedef struct {
    /* The job's own; NULL only with JOB_NEEDS_NOTHING. A job with an interval keeps its connection
     * until quorate-cfsd restarts. */
    CfsClient *cfs;
    gpointer data;
    int64_t connected_ms; /* when the daemon last connected to quorate-cfsd; monotonic */
    bool is_resumed;  /* no run has succeeded since the start, a skipped run or that connection */
    bool has_changes; /* something that it watches has changed, and no run has handled that */
    bool is_last;     /* see runs_at_exit */
    int64_t again_ms; /* the job may set it: replaces the interval or the backoff, once */
} JobRun;

typedef struct {
    const char *name;   /* at most 15 characters, because it names the thread too */
    const char *action; /* completes "cannot …" in the log */
    bool (*run)(JobRun *run, GError **error);
    JobNeeds needs;
    int64_t interval_ms; /* also the time of the first run, unless it is woken; 0: none */
    int64_t deadline_ms; /* a run that takes longer is a finding; 0: it may take any time */

    /* A job that watches anything is also woken at the start, by a new connection, and by a change
     * of quorum. */
    bool watches_quorum;
    const char *paths[3]; /* prefixes in /etc/pve */
    int64_t settle_ms;    /* such a change wakes it only after this time */
    int64_t records_ms;   /* a change of a run or migration record wakes it after this; 0: never */

    size_t data_bytes; /* the runner allocates that much zeroed data, unless it is given some */
    bool runs_at_exit; /* runner_stop() runs it once more, and waits for that */
} JobRow;

/** runner_new: @daemon: a static string, such as "quorate-schedd"; @socket_path: Q_CFS_SOCKET */
Runner *runner_new(const char *daemon, const char *socket_path);

/** runner_add: before runner_start(). @data: (nullable): for JobRun; it is never freed */
RunnerJob *runner_add(Runner *runner, const JobRow *row, gpointer data);
void runner_start(Runner *runner);

/** runner_stop: no further run begins, except for runs_at_exit. Those in progress continue. */
void runner_stop(Runner *runner);

/** runner_wake: from any thread. A run begins within @delay_ms, or after the one in progress. */
void runner_wake(RunnerJob *job, int64_t delay_ms);

/**
 * runner_log_failure:
 * @logged: (inout) (transfer full): the message that was last logged
 * @error: (nullable): %NULL after a success
 *
 * For a job with steps that fail independently. Logs each failure once, and none that a retry
 * resolves or that is due to a lack of quorum.
 */
void runner_log_failure(char **logged, const char *action, const GError *error);
