#pragma once
#include "base/section_config.h"

/*
 * Replication jobs as /etc/pve/replication.cfg has them: section "local: VMID-N". One job copies
 * all disks of one guest to one other node; a guest may have one to each.
 */
#define REPLICATION_CFG "replication.cfg"
#define REPLICATION_SCHEDULE "*/15"
#define REPLICATION_JOBS_MAX 2000 /* from one node, and to one node */
#define REPLICATION_SYNC_TIMEOUT_S 5
#define REPLICATION_SYNC_TIMEOUT_MAX_S 60

typedef struct {
    char *id; /* "100-0" */
    uint32_t vmid;
    uint32_t number;
    char *target;
    char *schedule;
    char *comment;    /* plain, not as in the file; or NULL */
    char *source;     /* where the job last saw the guest, or NULL */
    char *remove_job; /* "local", "full": it is to go; or NULL */
    double rate_mb_s; /* 10^6 bytes; 0: no limit */
    char *fault;      /* (nullable): replication_job_fault() */
    bool disabled;    /* also by a fault */
    bool sync;        /* writes wait for the target, for at most sync_timeout_s */
    int sync_timeout_s;
    char *verify_schedule; /* (nullable) */
} ReplicationJob;
void replication_job_free(ReplicationJob *job);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ReplicationJob, replication_job_free)

/** Number of the job that a migration makes for itself; it is in no file. */
#define REPLICATION_MOVING 999999999

/** replication_id_parse: "0100-00" is job "100-0". Returns: (transfer full); NULL: no job id */
char *replication_id_parse(const char *text, uint32_t *vmid, uint32_t *number);

/** replication_jobs: (transfer full) (element-type ReplicationJob): sorted by guest and number.
 *  Sections that make no sense are left out, likewise the second of a guest to one target;
 * @warnings (nullable) says why. */
GPtrArray *replication_jobs(const QSectionConfig *config, GPtrArray *warnings);

/** replication_job_fault: (transfer full) (nullable): as q_section_fault(). The job is inactive. */
char *replication_job_fault(const QSection *section);

/** replication_job_may_exist: @text, the file, has no valid job @id, but does not prove that it was
 *  removed: the job is commented out, or a line is faulty that may have been its header (D3). */
[[nodiscard]] bool replication_job_may_exist(const char *text, const char *id);

ReplicationJob *replication_jobs_find(GPtrArray *jobs, const char *id); /* borrowed, or NULL */

/** replication_job_peer: (nullable): the node with the replica, if the VM is on @home. Just after a
 *  migration to its target, a job has not been reversed yet. */
const char *replication_job_peer(const ReplicationJob *job, const char *home);

/** replication_comment_encode: (transfer full): as the file keeps it: ":", "%", control and
 *  non-ASCII characters as %XX */
char *replication_comment_encode(const char *text);

/* A job's state on the node that has the guest: what happened, and what the next run starts from.
 * Times are of the wall clock, start of the run; 0: never. */
typedef struct {
    int64_t last_try_s, last_sync_s, last_iteration_s;
    int64_t last_freeze_s; /* the last good run that asked the guest's agent */
    double duration_s;
    int fail_count;
    int told; /* fail_count when root was told of it by mail */
    char *error;
    int64_t seq; /* of the newest complete generation */
    char *generation;
    uint64_t sent_bytes, changed_bytes; /* of the last good run: on the wire, and what it carried */
    int64_t frozen_ms;                  /* the guest stood still for it */
    bool quiesced;                      /* its agent had frozen its file systems */
    char *method;                       /* "increment", "compare", "full", "unchanged" */
    int pid;                            /* of the run under way, 0: none */
    uint64_t pid_ticks;
    char *progress;  /* of that run, for people, once it has taken a while; or NULL */
    bool reads_all;  /* it copies or compares a whole disk */
    char *unchanged; /* of a stopped guest: what its images looked like when they were sent */
} ReplicationState;
void replication_state_clear(ReplicationState *state);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ReplicationState, replication_state_clear)

/** replication_state_read: @text NULL or damaged: a job that has never run. */
void replication_state_read(const char *text, ReplicationState *state);
/** replication_state_check_clock: runs that are to come were of a clock that has been set back
 *  since: nobody knows when they were, so that the next one is due. */
void replication_state_check_clock(ReplicationState *state, int64_t now_s);

/** replication_state_interrupt: the run under way was killed, or lost with its node: it failed. */
void replication_state_interrupt(ReplicationState *state);

char *replication_state_text(const ReplicationState *state); /* (transfer full) */
