#pragma once
#include "base/sorted.h"
#include "ha/core/lrm/lrm.h"

/* What lrm.c, lrm_execute.c and lrm_lease.c share. */

typedef enum { LRM_WAIT_FOR_AGENT_LOCK, LRM_ACTIVE, LRM_LOST_AGENT_LOCK, LRM_MAINTENANCE } LrmState;

/* Each has max_workers slots of its own, so that urgent work never waits for slow work (A5). */
typedef enum {
    LRM_QUEUE_RECOVERY, /* starts after a failover, a relocation or a crash */
    LRM_QUEUE_START,    /* other starts */
    LRM_QUEUE_RELEASE,  /* kills, and what else lets a VM that is down start somewhere */
    LRM_QUEUE_SLOW,     /* shutdowns and migrations */
    LRM_QUEUES
} LrmQueue;

/* One thing to do with one service. */
typedef struct {
    char *sid;
    char *uid; /* NULL: asked for by a shutdown, answers nobody */
    HaState command;
    char *target;
    char *options;
    int timeout_s;
    int waited;      /* rounds that it was seen waiting */
    bool reset;      /* stops a guest that is not healthy; answers nobody */
    bool give_up;    /* the same, for the last time: its start here counts as failed */
    int crashes;     /* of its tasks, which ended without a result */
    char *behind;    /* said: it waits for this service; NULL: for none */
    uint64_t job_id; /* under way; 0: waiting */
    LrmQueue queue;  /* of that job */
    HaTime begun;    /* when that job was submitted */
    bool aborted;    /* that job; its failure is no attempt */
    bool held;       /* the host has refused its last job for now */

    bool adopted; /* that job's task was started by an earlier LRM, or under an earlier lease */
    int cancellations; /* of its migration */
    HaTime cancelled;  /* when the last one was */
} Worker;

enum { LRM_QUICK_JOB_MS = 20 * 1000 }; /* a start or kill that takes longer may hang */

struct Lrm {
    LrmState state;
    HaMode mode;
    bool shutdown_requested;
    HaShutdown shutdown;
    bool expects_successor; /* the daemon restarts */
    HaTime told_to_leave;
    HaTime evacuation_seen;    /* while the host goes down: when a migration last ran */
    HaTime migration_expected; /* and when one was last running or still to come */
    bool stays;                /* said: others need its vote */
    bool delays_stops;         /* logged: a migration delays the stops of the shutdown */
    bool stop_failed;
    bool left;
    int idle_rounds;
    HaTime counted; /* as the cluster manager's */
    bool has_counted;
    bool counts;
    int64_t wake_ms;

    /* what the master wants */
    HaStatus *view;
    uint64_t view_version;

    GPtrArray *workers; /* Worker */
    int under_way[LRM_QUEUES];
    GHashTable *attempts;     /* sid -> its failed starts, or its obstacle (lrm_attempts.c) */
    GHashTable *failed_turns; /* sid -> int64_t *: when its last turn of attempts here failed */
    GHashTable *failed_stops; /* sids whose last stop has failed (a set) */
    GHashTable *killed;       /* sid -> HaTime *: since when it is known to be unkillable */
    GHashTable *known_down;   /* sids whose end is counted already, or was our doing (a set) */
    GHashTable *resets;     /* sid -> GArray of int64_t: when it was reset, within the last hour */
    GHashTable *up_since;   /* sid -> int64_t *: since when one that others wait for is up */
    HaLrmStatus *status;    /* results; state and mode are set when it is written */
    bool dirty;             /* it says something new */
    uint64_t quiet_version; /* of the snapshot on which everything was done; 0: none */
    uint64_t jobs;
    uint64_t commits;
    uint64_t status_commit;  /* pending; 0: none */
    uint64_t records_commit; /* pending; 0: none */
    uint64_t marks_commit;   /* of shutdown flags (G7), under way; 0: none */
    bool marks_refused;
    struct {
        uint64_t commit;  /* of their requested states, pending; 0: none */
        uint64_t version; /* of resources.cfg, on which the last one was conditional */
        GPtrArray *sids;  /* char *: in it, until the snapshot shows it; NULL: none */
    } poweroffs;

    /* the lease and what hangs on it */
    char *lease_name;
    LeaseLoop *loop;  /* borrowed */
    LeaseState lease; /* at the last check-in */
    bool has_lease;   /* ours, and not past s + K when last looked at */
    HaTime asked;
    bool has_asked;
    bool kept;     /* watchdogd has kept a deadline of this lease: it is armed for it */
    bool closing;  /* watchdogd was asked to close for it: nothing may go on under this lease */
    bool released; /* by us, since this state began, and not taken again */
    bool ending;   /* a local end is under way */
    bool lost;     /* one has begun since the last step, and may be over */
    GHashTable *gate_jobs; /* sid -> uint64_t *: job that moves it into our gate, or out of it */

    /* suspension */
    GPtrArray *suspended;   /* HaSuspended, as of this step; NULL: none */
    uint64_t resume_commit; /* pending; 0: none */
    bool has_policy;        /* the lease loop knows the next two */
    uint64_t lineage;
};

void lrm_set_state(Lrm *lrm, HaEnv *env, LrmState state);
bool lrm_same_set(GHashTable *a, GHashTable *b); /* of strings, or both NULL */

/* lrm_execute.c */
Worker *lrm_find_worker(Lrm *lrm, const char *sid); /* NULL: nothing is to be done with it */
Worker *lrm_queue(Lrm *lrm, const HaService *service, const char *uid,
                  HaState command); /* NULL: something else is under way */
void worker_free(gpointer data);
void lrm_queue_services(Lrm *lrm, HaEnv *env, const HaWorld *world);
void lrm_queue_stops(Lrm *lrm, HaEnv *env);
bool lrm_run_workers(Lrm *lrm, HaEnv *env, const HaWorld *world); /* false: none is left */

/* lrm_attempts.c */
typedef enum { LRM_ATTEMPT_NOW, LRM_ATTEMPT_LATER, LRM_ATTEMPT_NONE_LEFT } LrmAttempt;
LrmAttempt lrm_next_attempt(Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker,
                            const HaConfig *config);
/** lrm_start_failed: @why: (inout) (nullable): the error, and then the one to report.
 *  Returns: true: the CRM is not told yet */
bool lrm_start_failed(Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker, char **why);
void lrm_refund_attempts(Lrm *lrm,
                         const Worker *worker); /* its storage has turned out to be lost */
void lrm_list_attempts(Lrm *lrm, HaEnv *env, const HaWorld *world, GHashTable **waits);
void lrm_attempts_free(gpointer data);

/* lrm_escalate.c */
void lrm_escalate(Lrm *lrm, HaEnv *env, const HaWorld *world); /* in each step */
const char *lrm_why_unkillable(const Lrm *lrm, const HaWorld *world, const char *sid); /* or NULL */
void lrm_update_waits(Lrm *lrm, HaEnv *env, const HaWorld *world); /* in its status */

/* lrm_health.c */
void lrm_check_health(Lrm *lrm, HaEnv *env, const HaWorld *world); /* before workers are run */
void lrm_note_ready(Lrm *lrm, const HaWorld *world);
void lrm_note_up(Lrm *lrm, HaEnv *env, const HaWorld *world); /* who came up, for `up=` */
/** lrm_note_end: its guest is gone, and nobody had asked for that */
void lrm_note_end(Lrm *lrm, HaEnv *env, const HaWorld *world, HaResult *result);
bool lrm_pauses(const Lrm *lrm, const HaWorld *world, const Worker *worker); /* after that */
/** lrm_reset_done: the worker of a reset has ended. */
void lrm_reset_done(Lrm *lrm, const HaWorld *world, const Worker *worker);
/** lrm_must_wait: another service has to be up before this one is started here; said once. */
bool lrm_must_wait(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker,
                   const HaConfig *config);

/* lrm_leave.c */
bool lrm_host_goes_down(const Lrm *lrm);
/** lrm_abort_arrivals: a host that goes down aborts the migrations of HA VMs to it */
void lrm_abort_arrivals(Lrm *lrm, HaEnv *env, const HaWorld *world);
bool lrm_has_jobs(const Lrm *lrm); /* a worker's task is running */
/** lrm_evacuation_has_stalled: the host goes down in maintenance, and no more VMs will migrate */
bool lrm_evacuation_has_stalled(Lrm *lrm, HaEnv *env, const HaWorld *world);
/** lrm_may_leave: done here; false: others that go down as well still need this node's vote */
[[nodiscard]] bool lrm_may_leave(Lrm *lrm, HaEnv *env, const HaWorld *world);
/** lrm_mark_shutdown: G7: sets the shutdown flag of replicated VMs while the host goes down, and
 *  clears it otherwise. */
void lrm_mark_shutdown(Lrm *lrm, HaEnv *env, const HaWorld *world);
bool lrm_awaits_marks(const Lrm *lrm, HaEnv *env, const HaWorld *world); /* for a bounded time */
/** lrm_has_nowhere_to_go: the node goes down, and none stays that could take its services */
bool lrm_has_nowhere_to_go(const Lrm *lrm, HaEnv *env, const HaWorld *world);

/* lrm_poweroff.c */
void lrm_follow_poweroffs(Lrm *lrm, HaEnv *env, const HaWorld *world); /* in each step */
void lrm_poweroffs_committed(Lrm *lrm, const GError *error);
bool lrm_has_powered_off(const HaEnv *env, const HaWorld *world, const char *sid);
/** lrm_stays_off: the CRM still has it as started, but `on-poweroff` forbids a start */
bool lrm_stays_off(const HaEnv *env, const HaWorld *world, const HaService *service);

/* lrm_restart.c */
/** lrm_exits_at_once: only the daemon exits, and keeps any lease for its successor */
bool lrm_exits_at_once(Lrm *lrm, HaEnv *env, const HaWorld *world);
/** lrm_stops_waiting_for_master: only the daemon exits, and no master freezes its services */
bool lrm_stops_waiting_for_master(const Lrm *lrm, HaEnv *env, const HaWorld *world);

/* lrm_resume.c */
/** lrm_resume: in each step. Returns: true: VMs wait to be resumed, which comes before all else */
bool lrm_resume(Lrm *lrm, HaEnv *env, const HaWorld *world);
bool lrm_is_suspended(const Lrm *lrm, const char *sid); /* or being killed: nothing may touch it */
bool lrm_leaves_suspended(const Lrm *lrm); /* it exits now, and the next LRM takes them over */

/* lrm_lease.c */
void lrm_follow_lease(Lrm *lrm, LeaseState state);         /* with each result of the lease loop */
void lrm_keep(Lrm *lrm, HaEnv *env, const HaWorld *world); /* first in each step */
bool lrm_hold(Lrm *lrm, HaEnv *env, const HaWorld *world); /* the agent lease is ours, armed */
bool lrm_release(Lrm *lrm, HaEnv *env,
                 const HaWorld *world); /* true: lease and watchdog given up */
void lrm_keep_records(Lrm *lrm, HaEnv *env, const HaWorld *world);
bool lrm_gate_job_done(Lrm *lrm, uint64_t id); /* false: it is another job */

/* lrm_migrations.c */
bool lrm_is_migrating(const Lrm *lrm); /* a worker's task moves a VM away */
/** lrm_adopt_migration: Returns: true: @worker has taken over a task that already moves its VM */
bool lrm_adopt_migration(Lrm *lrm, HaEnv *env, Worker *worker);
/** lrm_stop_cancels_copy: a stop was requested during the offline migration of local disks */
bool lrm_stop_cancels_copy(const Lrm *lrm, const HaWorld *world, const Worker *worker);
/** lrm_starts_instead: Returns: true: a live migration is to fail, so that its VM starts here */
bool lrm_starts_instead(const Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker,
                        const HaConfig *config);
/** lrm_migration_delays_shutdown: @worker moves a VM off a host that goes down without an
 * evacuation */
bool lrm_migration_delays_shutdown(const Lrm *lrm, const Worker *worker);
bool lrm_migration_is_late(const Lrm *lrm, HaEnv *env,
                           const Worker *worker); /* and its time is up */
/** lrm_cancel_migration: if it is late, or if its target goes down */
void lrm_cancel_migration(const Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker);
bool lrm_stop_awaits_migration(Lrm *lrm, HaEnv *env, const Worker *worker);

/* lrm_slow_starts.c */
void lrm_abort_unwanted_start(const Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker);
void lrm_cancel_post_start(const Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker);
void lrm_list_slow_starts(const Lrm *lrm, HaEnv *env, const HaWorld *world, GHashTable **waits);
