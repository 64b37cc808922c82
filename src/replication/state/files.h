#pragma once
#include "cfs/client/client.h"
#include "replication/core/job.h"
#include "sys/file.h"

/*
 * Where replication keeps things. Jobs are the cluster's (replication.cfg); what became of them
 * belongs to the node that has the guest: /var/lib/quorate/replication/JOB.json, and the log of the
 * last run, /var/log/pve/replicate/JOB.
 */
#define REPLICATION_LOG_DIR "/var/log/pve/replicate"

/** replication_read_jobs: (transfer full) (element-type ReplicationJob) */
GPtrArray *replication_read_jobs(CfsClient *cfs, GError **error);

/** replication_read_checked: likewise; adds to @warnings (char *) what is wrong with the file. */
GPtrArray *replication_read_checked(CfsClient *cfs, GPtrArray *warnings, GError **error);

bool replication_has_jobs(CfsClient *cfs, uint32_t vmid);

/** replication_check_here: only the node that has the guest can run its jobs. */
[[nodiscard]] bool replication_check_here(CfsClient *cfs, const ReplicationJob *job,
                                          GError **error);

char *replication_log_path(const char *job); /* (transfer full) */

/** replication_log_append: a line after those of the last run; a failure is ignored. */
void replication_log_append(const char *job, const char *line);

/** replication_sign_path: (transfer full): a file beside @image, in which the source leaves a word
 *  while the target looks at what it has: who finds it there has no copy, but the same folder. */
char *replication_sign_path(const char *image);

void replication_read_state(const char *job, ReplicationState *state);

/**
 * replication_change_state:
 * @change: called with the present state; what it makes of it is written
 *
 * Under a lock: a request ("now, please") and the end of a run do not lose each other.
 */
typedef void (*ReplicationChange)(ReplicationState *state, gpointer data);
bool replication_change_state(const char *job, ReplicationChange change, gpointer data,
                              GError **error);

void replication_forget_state(const char *job); /* state and log */

/** replication_forget_ended: likewise, unless it runs right now. */
void replication_forget_ended(const char *job);

/** replication_forget_gone: the states of jobs that are not in @jobs: a new one with the name of
 * one that was deleted by force begins anew. Moves of guests have none there, and are left alone.
 */
void replication_forget_gone(GPtrArray *jobs);

/** replication_request_now: the scheduler runs the job as soon as it can. */
bool replication_request_now(const char *job, GError **error);

/** replication_is_running: is the run in @state alive? */
bool replication_is_running(const ReplicationState *state);

/** replication_has_died: its run has ended without a word. */
bool replication_has_died(const ReplicationState *state);

/** replication_note_death: if so, it has failed. */
bool replication_note_death(const char *job, GError **error);
