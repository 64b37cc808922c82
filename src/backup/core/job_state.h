#pragma once
#include "base/error.h"

/*
 * The state of a scheduled backup job, shared by all nodes. When the job is due, one node begins a
 * run with the list of its VMs. Each node then claims the pending VMs that it owns, one at a time,
 * and records each result. A VM therefore follows its job to another node.
 */

enum {
    BACKUP_TRIES_MAX = 3,
    BACKUP_NOTICE_S = 10, /* a quorate node notices a due job within this time */
    BACKUP_GRACE_S = 600, /* a node that fails during a run may continue it within this time */
};

/* The steps of a run, besides the backups themselves. These words are stored. */
#define BACKUP_STEP_VERIFICATION "verification"
#define BACKUP_STEP_COPY "copy"
#define BACKUP_STEP_REHEARSAL "rehearsal"
#define BACKUP_STEP_RETENTION "retention" /* its failure leaves the result "OK" */
#define BACKUP_STEP_CONFIGURATION "configuration"

typedef struct {
    uint32_t vmid;
    int tries;
    char *node; /* that has claimed it and not recorded a result; NULL: none */
} BackupPending;

typedef struct {
    char *schedule;  /* that @since_s belongs to; NULL: the job is new or disabled */
    int64_t since_s; /* the job is next due after this time */

    int64_t run_s;   /* the start of the newest run; 0: none */
    GArray *pending; /* BackupPending, by rising VMID */
    int succeeded, failed;
    char *first_error;
    char *failing_steps; /* (nullable): separated by spaces */

    char *result;       /* of the last complete run: "OK", or what failed; NULL: none */
    char *failed_steps; /* (nullable): of that run */
} BackupJobState;

/** backup_job_state_parse: text that is absent or damaged is the state of a new job. */
BackupJobState *backup_job_state_parse(const char *text);
char *backup_job_state_text(const BackupJobState *state); /* (transfer full) */
void backup_job_state_free(BackupJobState *state);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupJobState, backup_job_state_free)

/** BackupNextFunc: the first time of the job's schedule after @after_s; 0: never */
typedef int64_t (*BackupNextFunc)(int64_t after_s, gpointer data);

typedef struct {
    const char *schedule; /* NULL: the job is disabled */
    bool repeat_missed;
    BackupNextFunc next;
    gpointer data;
    int64_t now_s;
    int64_t quorate_since_s; /* this node has watched the job without a break since then */
} BackupJobClock;

typedef enum {
    BACKUP_JOB_WAITS,   /* @state is unchanged */
    BACKUP_JOB_CHANGED, /* commit @state */
    BACKUP_JOB_MISSED,  /* a run has failed as a whole: commit @state and report its result */
    BACKUP_JOB_DUE,     /* call backup_job_state_begin(), then commit @state */
} BackupJobStep;

BackupJobStep backup_job_state_advance(BackupJobState *state, const BackupJobClock *clock);

/**
 * backup_job_state_begin:
 * @vmids: (element-type uint32_t): of the new run, sorted
 * @online: a set of node names
 *
 * Ends the previous run. A VM that an online node is backing up right now keeps its claim, and its
 * result counts for the new run.
 *
 * Returns: (transfer full) (element-type uint32_t): the other VMs that were still pending, which
 *   have failed
 */
GArray *backup_job_state_begin(BackupJobState *state, GArray *vmids, GHashTable *online,
                               int64_t now_s);

BackupPending *backup_job_state_find(const BackupJobState *state, uint32_t vmid); /* or NULL */

/** backup_job_state_claim: counts a try. Errors: Q_ERROR_NOT_FOUND: the VM is not pending;
 *  Q_ERROR_FULL: its tries are used up, which is recorded as its failure */
bool backup_job_state_claim(BackupJobState *state, uint32_t vmid, const char *node, GError **error);

/** backup_job_state_interrupt: the VM stays pending, unless that was its last try. */
void backup_job_state_interrupt(BackupJobState *state, uint32_t vmid, const char *cause);

/** backup_job_state_finish: @failure: (nullable): NULL if the backup succeeded */
void backup_job_state_finish(BackupJobState *state, uint32_t vmid, const char *failure);

/** backup_job_state_add_failure: of a VM that belongs to the run, but was never pending. */
void backup_job_state_add_failure(BackupJobState *state, uint32_t vmid, const char *failure);

/** backup_job_state_fail_run: a failure that is not one VM's, such as a pool that is gone. */
void backup_job_state_fail_run(BackupJobState *state, const char *failure);

/** backup_job_state_fail_step: call it before the function that records the result.
 *  @step: (nullable): a BACKUP_STEP_ word */
void backup_job_state_fail_step(BackupJobState *state, const char *step);

/* The node of a pending VM. */
typedef struct {
    bool online;
    bool fails_over;        /* HA would start the VM on another node */
    int64_t online_since_s; /* 0: unknown */
} BackupVmNode;

/** backup_job_state_is_missed: whether a pending VM of a job without `repeat-missed` has lost its
 *  turn, because its node was offline when the run began or for longer than BACKUP_GRACE_S */
bool backup_job_state_is_missed(const BackupJobState *state, const BackupVmNode *node,
                                int64_t now_s);

/** backup_job_state_drop: the VM was destroyed, and does not count. */
void backup_job_state_drop(BackupJobState *state, uint32_t vmid);
