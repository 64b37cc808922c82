#pragma once
#include "base/random.h"
#include "base/sorted.h"
#include "ha/core/crm/crm.h"
#include "ha/core/fencing/proof.h"
#include "ha/core/fencing/retime.h"
#include "ha/core/fencing/watchdog.h"
#include "ha/core/lrm/lrm.h"
#include "ha/core/lrm/suspension.h"
#include "ha/core/model/probe_state.h"
#include "sim/fast/fast.h"

/*
 * The simulated cluster of the fast profiles. Hosts with processes that can be killed and stopped,
 * a watchdog device each, guests; over a model of the cluster filesystem that keeps S13, S14 and
 * S18 to S23 and is as slow, stale and uncertain as those rules let it be. True time in ms; each
 * host reads it through clocks of its own.
 */
typedef struct Combined Combined;
typedef struct Copies Copies;
typedef struct Host Host;
typedef struct Qemu Qemu;
typedef struct Slot Slot;
typedef struct PowerRun PowerRun;

enum { FAST_HOSTS = 32, FAST_STORAGES = 3, FAST_BRIDGES = 2 };

typedef enum { PROC_COROSYNC, PROC_CFSD, PROC_CRMD, PROC_LRMD, PROC_WATCHDOGD, PROCS } ProcKind;

typedef struct {
    bool alive;
    int stopped;   /* how many stops are on */
    uint64_t life; /* of the process: what was meant for an earlier one is dropped */
} Proc;

typedef void (*FastFunc)(Fast *fast, Host *host, uint64_t number, gpointer data);

/* A live migration that is neither committed nor aborted (S46); it lives as long as the history. */
typedef struct {
    const char *sid, *source, *target;
    const char *boot; /* of the target */
    const char *start_id, *target_start;
    HaGeneration generation; /* under which the target answers for it */
} Move;

/* manager_status, shared by the states between two writes of it. */
typedef struct {
    int refs;
    HaStatus *status;
} SharedStatus;

/*
 * One state of the history; immutable once it is accepted. Its tables are those of the state
 * before until something in them changes; what they point to lives as long as the history.
 */
typedef struct {
    int refs;
    uint64_t sequence;
    HaWorld world; /* files, records and leases; the rest is each host's */
    SharedStatus *status;
    guint members;             /* bit mask: the hosts that are configured as nodes */
    bool damaged;              /* manager_status cannot be read */
    GHashTable *moves;         /* sid -> Move */
    const char *changed_disks; /* sid: this update allows writes to them; or NULL */
    bool own_configs, own_leases, own_lrm, own_commands, own_moves, own_offs;
} State;

/* One membership of the group. */
typedef struct {
    int refs;
    uint64_t id;
    uint64_t epoch; /* 0: not open, or no majority */
    bool member[FAST_HOSTS];
    guint size;
    bool by_word;    /* half of the votes, and the witness has given its word (S3) */
    uint64_t looked; /* at fast->topology, for the next two */
    bool stalled;    /* its token does not go round */
    guint answering; /* members whose cfsd works */
} Ring;

/* What a voter remembers of a lease (S21), on its clocks: of its newest generation, and of the one
 * before, which counts again if the newest was accepted in a view that did not last. */
typedef struct {
    struct {
        HaGeneration generation; /* {0, 0}: nothing */
        int64_t mono_ms, raw_ms;
    } of[2];
} Heard;

/* What is known of a lease beside the history. */
typedef struct {
    const char *name;
    Heard heard[FAST_HOSTS]; /* by each voter */
    uint64_t renewed;        /* stamp of its last renewal in order */
    uint64_t life;           /* of the process that took it last */
} LeaseMemory;

typedef enum { KEEP_IDLE, KEEP_TAKING, KEEP_HELD, KEEP_OVER, KEEP_RELEASING } KeepState;

/* A lease as a manager's process sees it. */
typedef struct {
    char *name;
    KeepState state;
    HaGeneration generation;
    bool any_heard;
    bool told; /* its manager knows that it has it, and gives it back */
    HaTime heard;
    int64_t sent_ms;  /* true time of the last renewal */
    int64_t again_ms; /* not asked again before */
    int64_t left_ms;
    uint64_t grant; /* counts grants: answers to earlier ones say nothing */
} Keep;

/* lrmd's view of watchdogd. */
typedef struct {
    bool known, armed, asking, arming, closing, closed;
    bool denied;      /* the newest promise will not be kept, and lrmd does not know yet */
    bool refused;     /* to arm the device, and lrmd does not know yet */
    bool tried;       /* opened only to see whether it works */
    int64_t asked_ms; /* when lrmd wanted it last */
    int64_t try_ms;   /* not before */
    int64_t there_ms; /* when what was said last arrives: in order */
    int64_t back_ms;
    HaGeneration kept_of; /* the newest promise that watchdogd has confirmed */
    HaTime kept;
    HaGeneration closed_of;
} WatchdogClient;

typedef struct {
    HaEnv env; /* first */
    Fast *fast;
    Host *host;
    ProcKind proc;
    HaWorld seen; /* shallow: tables are those of the state and of the host */
    Keep lease;
    HaTiming timing; /* in force */
    HaRetime retime;
    GHashTable *fences; /* name -> Keep */
} Seat;

struct Host {
    Fast *fast;
    guint index;
    char *name;
    HaNode *node;           /* what it is, for the managers */
    char *boot, *seen_boot; /* now; in the last epoch that it was in */
    guint boots;
    bool power;
    int frozen;
    int64_t powered_ms; /* since, or off since */
    Proc procs[PROCS];
    GPtrArray *deferred; /* events for processes that stand still */
    /* clocks: since a true time, at these rates */
    double base_rate; /* of its oscillator */
    double boot_rate, raw_rate;
    int64_t clock_ms;
    double boot_ms, raw_ms;
    int64_t wall_offset_s;
    /* the disk of its cfsd */
    int64_t disk_ms;       /* what each write takes longer than elsewhere */
    int64_t usual_disk_ms; /* that, without a fault */
    int cannot_write;      /* it has that condition; its reserve or other nodes take its commits */
    int64_t cannot_write_ms;
    int disk_stuck;              /* none ends */
    int lacks[FAST_STORAGES];    /* how many faults keep it from each */
    int no_bridge[FAST_BRIDGES]; /* how many faults keep each from it */
    Qemu *unkillable;            /* killed, and still in its gate; or NULL */
    int no_uplink;               /* how many faults keep its VM bridge without an uplink */
    int slow_tasks;              /* its tasks are swapped out, some of them */
    bool going_down;             /* in order: no daemon is started again */
    bool waits_for_lrm;          /* the shutdown that begins now has no time limit */
    bool is_lost;                /* once it is off, it does not boot again */
    bool leaving[PROCS];
    bool kept_down[PROCS]; /* by an administrator: nobody starts it again */
    int masked[PROCS];     /* the same, after a boot too: how many faults keep it so */
    int restarts;          /* of several daemons, under way */
    int64_t restarted_ms;  /* when the last one ended */

    /* cfsd */
    State *visible;
    Ring *ring;
    bool quorate;
    bool unreadable; /* its managers cannot read the files, though leases work */
    uint64_t last_epoch;
    int64_t voter_mono_ms, voter_raw_ms; /* no yes from before: start, or entry after a gap */
    GPtrArray *waiting;                  /* Op: no message passes */
    GHashTable *nodes;                   /* name -> HaNode, for the managers */
    GHashTable *leases;                  /* as the managers see them; NULL: as committed */
    GHashTable *leases_of;               /* what was looked at */
    int64_t looked_ms;                   /* when */
    uint64_t lapsed;                     /* tells which have lapsed */

    Crm *crm;
    Lrm *lrm;
    LeaseLoop *lease_loop;
    int stalled;        /* how many faults block lrmd's main loop; its lease thread runs on */
    int64_t stalled_ms; /* since */
    Seat crm_seat, lrm_seat;
    bool step_due[PROCS];
    int64_t wake_ms[PROCS]; /* true time at which a wake is planned */
    HaLocal local;
    guint poweroffs_boot; /* of local.powered_off */
    bool local_stale;     /* processes or tasks have changed since it was filled */
    uint64_t news;        /* counts changes of what its managers see */
    WatchdogClient client;
    int64_t reconciled_ms;
    int64_t lrmd_runs_ms; /* lrmd has been able to run since */

    Watchdog *watchdog;      /* watchdogd's mind */
    char *deadlines;         /* its file in /run, as the watchdogd before left it */
    bool deadlines_saved;    /* this one has written it anew since */
    HaGeneration file_owner; /* the earliest in it, as lrmd reads it */
    HaTime file_deadline;
    bool device_armed;
    bool device_open, device_held; /* by watchdogd; by its holder */
    int device_ms;                 /* H */
    int least_tolerance_s;         /* of lrmd, as during a network change */
    int device_wish_ms;            /* the H that lrmd asks for with each promise */
    int64_t device_fires_ms;
    uint64_t device_feeds;
    int64_t feed_check_ms;         /* when watchdogd checks next */
    int device_taken, device_deaf; /* how many faults keep it from being opened, from being fed */
    int64_t device_back_ms;
    const char *refusal; /* why lrmd takes no lease, or NULL */
    const char *told_refusal;
    GArray *promises; /* Promise: as the device's owner made them, for the checker */

    GHashTable *gates;  /* "E.S" of gates that are open (a set) */
    GHashTable *ending; /* "E.S" -> true time of the proof; 0: proven */
    GPtrArray *tasks;   /* Task */

    HaSuspensionNote *note; /* in /run */
    GPtrArray *pending;     /* Qemu, alive or dead, with a write that has not left this host */
    bool blocked, has_blocked;
    bool blocks_all; /* also its kernel clients */
    bool boosted;
    guint steps;        /* of the suspension, under way and in order */
    int64_t steps_ms;   /* when the last of them ends */
    int64_t grace_ms;   /* S59: until then */
    int64_t awaited_ms; /* until then the others wait for it, missing since an outage */
    bool was_minority;
    bool is_new_voter; /* its cfsd has opened no epoch yet */
};

typedef struct {
    Host *host;
    guint boots;
    char *boot;
    uint64_t id; /* job; 0: by hand */
    HaJobKind kind;
    char *sid;
    char *target;
    char *start_id;
    HaGeneration generation, leaves;
    char *gate; /* that it has entered; NULL: none */
    bool live;
    const Move *move;
    bool seen; /* that its move is on record */
    guint tries;
    bool dead;
    int refs;
} Task;

/* The operating system in a QEMU (guest_state.c). */
typedef struct {
    bool shuts_down, loops, is_off;
    int storage_full;
    int64_t booted_ms; /* it does not respond before */
    int64_t loop_end_ms;
    unsigned reboots, resumes;
    HaProbeState probe;
    uint64_t probed_by; /* the life of the LRM that has this state; 0: none */
    /* checkers */
    bool has_failed; /* it hung or looped, and has not responded since */
    int loop_checks;
    int64_t recorded_ms; /* of its power-off, as are the following */
    uint64_t fault_events;
    bool must_stay_off, was_calm, is_committed;
} GuestSystem;

struct Qemu {
    GuestSystem guest;
    char *sid;
    Host *host;
    char *boot;
    char *start_id;
    char *gate; /* "E.S" or "u" */
    bool alive;
    bool continued;
    bool paused;      /* the source of a migration, before its end */
    bool irrevocable; /* and beyond step 5 */
    Task *task;       /* of the target of a migration */
    bool frozen;
    HaGeneration frozen_in;
    bool overtaken;  /* since it was frozen, its VM ran elsewhere or its disks were changed */
    bool may_write;  /* it was moved after its RESUME */
    bool is_due;     /* invariant 35 owes it a resume */
    bool must_live;  /* and owes it a suspension, whatever CPU time it got */
    bool has_orphan; /* it has closed a connection to its storage with a write in it */
    bool is_blocked; /* its cgroups are in the host's block for single VMs */
    int64_t continued_ms;
    int64_t dead_ms;     /* true time from which nothing of it reaches a disk */
    int64_t norecord_ms; /* since when it lives without a record; 0: it has one */
};

typedef enum {
    OP_COMMIT,
    OP_TAKE,
    OP_FENCE,
    OP_RELEASE,
    OP_RENEW,
    OP_TIMES,
    OP_RUN,
    OP_RUN_CLEAR,
    OP_MOVE,
    OP_MIG_PREPARE,
    OP_MIG_COMMIT,
    OP_MIG_ABORT
} OpKind;

/* One call to cfsd, from a process of @host. */
typedef struct {
    int refs;
    OpKind kind;
    Host *host;
    ProcKind proc; /* who waits; PROC_LRMD for tasks too */
    uint64_t life, cfsd_life;
    char *boot;
    HaCommit *commit;
    char *lease;
    HaGeneration generation;
    HaLeaseTimes times; /* of a take, or to be committed */
    HaTime sent;
    int64_t sent_ms; /* true time */
    uint64_t grant;
    Keep *keep; /* of a seat of @host, valid while life is */
    uint64_t ring;
    Task *task;
    bool answered;
    bool ordered;
    uint64_t stamp;
} Op;

typedef struct {
    HaGeneration generation;
    int64_t s_ms; /* true time at which the newest heard renewal was sent */
    guint host;
} Truth;

typedef struct {
    HaGeneration owner;
    HaTime deadline;
    bool extended; /* for a storage block */
} Promise;

/* How many jobs there were for a service, since when. */
enum { FAST_GRACE_MS = 20000 }; /* `ha: grace`, shortened to fit into a history */

typedef struct {
    int64_t since_ms;
    guint jobs;
    const char *recovered_to; /* and not started since; interned */
    uint64_t fault_events;    /* at that recovery */
    int64_t failed_ms;        /* when its last start failed; 0: it succeeded */
} Pace;

/* An update in order: accepted, and committed once a majority has it on disk. */
typedef struct {
    State *state; /* NULL: it changes nothing, its conditions do not hold */
    Op *op;       /* NULL: an administrator's */
    int64_t due_ms;
} Accepted;

struct Fast {
    const FastOptions *options;
    FastResult *result;
    StoryEvent tell; /* NULL: nobody listens */
    gpointer tell_data;
    const char *profile;
    QRandom random;
    HaTiming timing; /* K, W and L: the longest that the history has had, as bounds for checkers */
    HaTiming first_timing; /* of the profile */
    Slot *wheel;           /* what is to come (fast.c) */
    GPtrArray *kept;       /* Kept: what lives as long as the history */
    uint64_t events;
    int64_t now_ms;
    Host *hosts[FAST_HOSTS];
    guint count;
    guint8 down[FAST_HOSTS][FAST_HOSTS]; /* from, to: how many faults keep frames away */
    uint64_t topology;                   /* counts changes of links, hosts and daemons */
    bool contested;                      /* who belongs to whose ring is not settled (partial) */
    int losing;                          /* how many faults lose frames */
    bool witness;                        /* there is one: it decides even splits (S3) */
    int64_t witness_ms;                  /* what it takes to respond */
    int64_t slowest_disk_ms;             /* of usual_disk_ms */
    uint64_t word_epoch;                 /* to which it gave its word last; 0: none */
    guint word_members;                  /* and to whom: a bit mask */
    State *state;                        /* accepted */
    State *committed;
    GPtrArray *tail; /* Accepted: not committed yet */
    bool polls_disks;
    uint64_t epoch, rings, starts, lives;
    GHashTable *leases; /* name -> LeaseMemory */
    uint64_t stamps;    /* of renewals */
    GPtrArray *qemus;   /* all there ever were */
    GPtrArray *alive;   /* of those */
    GPtrArray *runs;    /* PowerRun: all there ever were */
    bool has_power;     /* each node hangs on a power device that was tested */
    int fence_slow;
    int slow_moves;        /* how many faults keep migrations from ending */
    int64_t hook_fails_ms; /* until then, every start fails */
    double start_fails, stop_fails, move_fails, fence_fails;
    double swapped_out;    /* how many tasks, everywhere and always */
    GHashTable *failures;  /* of services that fail on purpose (command.h) */
    GHashTable *sick;      /* sids of guests that do not answer (a set) */
    bool probes;           /* some service is, or was, probed */
    bool orderly_shutdown; /* a host waits for its LRM without limit, then stops its CRM */
    bool measures;         /* what the guests of each node use is known */
    Copies *copies;        /* NULL: in a story */
    Combined *combined;    /* NULL unless options->combined_rules */
    guint disk_dice;       /* decides each VM's kind of storage; 0: all are local */
    double drain_hangs;
    int rollbacks; /* how many faults change the disks of VMs that are proven dead */
    /* checkers */
    uint64_t fault_events; /* begins and ends */
    int refusals[3];       /* FAULT_REFUSAL, by VM ID modulo 3 */
    int blocked_commits;   /* in a row, of that master */
    HaGeneration blocked_master;
    uint64_t uplink_events; /* those of FAULT_UPLINK */
    int64_t uplink_ms;      /* the last of them */
    uint64_t calm_outage;   /* fault_events when an outage hit a calm cluster; or 0 */
    GHashTable *truths;     /* HaGeneration -> Truth */
    GHashTable *decided;    /* Move -> GINT_TO_POINTER(1 + OpKind): what became of it */
    GHashTable *granted;    /* lease -> HaGeneration, the newest */
    int64_t disturbed_ms;   /* last fault, or end of one, or boot */
    guint gives;            /* of fenced leases, since @gives_ms */
    int64_t gives_ms;
    int64_t edited_ms; /* last change by an administrator */
    guint lost_edits;  /* those that did not survive a change of membership */
    int64_t late_ms;   /* until then a task is swapped out */
    int unquiet;       /* how many lasting faults are on that are no change of membership */
    guint disturbed_host;
    int64_t before_ms;      /* the disturbance before */
    GHashTable *lost_since; /* sid -> true time since which it should run and does not */
    GHashTable *paces;      /* sid -> Pace */
    GHashTable *owed;       /* sids ended under guard while HA was being disarmed, and down since */
    GHashTable *frozen;     /* sid -> boot under which its node froze it */
    GHashTable *ran_on;     /* sid -> Host on which it ran last, while it is still there */
    uint64_t ticks;
    bool over;
};

/* fast.c */
void fast_begin(Fast *fast, uint64_t seed);       /* options, result and tell are set */
void fast_go(Fast *fast);                         /* until its time is up, or it is over */
void fast_go_until(Fast *fast, int64_t until_ms); /* after fast_go() */
void fast_end(Fast *fast);
void fast_result_begin(FastResult *result);
void fast_at(Fast *fast, int64_t at_ms, Host *host, int proc, FastFunc func, uint64_t number,
             gpointer data, GDestroyNotify free_data);
/* An event for the blocked main loop of lrmd: it comes with the next fast_resume(). */
void fast_after_stall(Host *host, FastFunc func, uint64_t number, gpointer data,
                      GDestroyNotify free_data);
void fast_resume(Host *host);        /* events that waited for a stopped process come now */
void fast_drop_deferred(Host *host); /* its power went: nobody gets them */
int64_t fast_dice(Fast *fast, int64_t low, int64_t high);
bool fast_chance(Fast *fast, double probability);
gpointer fast_keep(Fast *fast, gpointer data, GDestroyNotify free_data); /* until the end */
void fast_trace(Fast *fast, const char *by, const HaEvent *event);
void fast_trace_manager(Host *host, ProcKind proc, const HaEvent *event); /* as crmd, lrmd */
void fast_say(Fast *fast, Host *host, const char *format, ...) G_GNUC_PRINTF(3, 4);

/* faults.c */
void fault_begin(Fast *fast, Host *host, uint64_t number, gpointer plan);
void fault_end_later(Fast *fast, Host *host, const FaultPlan *plan); /* it could not end now */
void fault_repeat_edit(Fast *fast, const FaultPlan *plan); /* that ends it, if an edit does */
const char *fault_node(Fast *fast, guint what);
bool fault_bit(guint what, guint index);
guint fault_mix(guint what, guint a, guint b); /* a second drawing from the same dice */

/* config.c: faults that are a change of the configuration */
HaConfig *fault_guest(guint vmid, const char *node, bool managed);
HaConfig *fault_managed(Fast *fast, State *state, guint what); /* to be changed; or NULL */
void fault_command(State *state, const char *format, ...) G_GNUC_PRINTF(2, 3);
void begin_request(Fast *fast, Host *host, const FaultPlan *plan);
void begin_by_hand(Fast *fast, Host *host, const FaultPlan *plan);
void end_by_hand(Fast *fast, Host *host, const FaultPlan *plan);
void begin_resources(Fast *fast, Host *host, const FaultPlan *plan);
void end_resources(Fast *fast, Host *host, const FaultPlan *plan);
void begin_rules(Fast *fast, Host *host, const FaultPlan *plan);
void end_rules(Fast *fast, Host *host, const FaultPlan *plan);
void begin_options(Fast *fast, Host *host, const FaultPlan *plan);
void begin_maintenance(Fast *fast, Host *host, const FaultPlan *plan);
void end_maintenance(Fast *fast, Host *host, const FaultPlan *plan);
void begin_disarm(Fast *fast, Host *host, const FaultPlan *plan);
void end_disarm(Fast *fast, Host *host, const FaultPlan *plan);

/* files.c: faults that are a change of files by hand */
void begin_file(Fast *fast, Host *host, const FaultPlan *plan);
void end_file(Fast *fast, Host *host, const FaultPlan *plan);

/* host.c */
Host *host_find(Fast *fast, const char *name); /* or NULL */
HaTime host_now(const Host *host);
int64_t host_mono(const Host *host);
void host_set_rates(Host *host, double raw_rate, double boot_rate);
bool host_runs(const Host *host);                /* powered, not frozen */
bool proc_runs(const Host *host, ProcKind proc); /* and that process neither dead nor stopped */
void host_power_on(Host *host);
void host_switch_on(Host *host); /* or soon, if it has just gone off; nothing if it is on */
void host_power_off(Host *host, const char *how);
void host_shut_down(Host *host, HaShutdown kind); /* in order; off by itself once all is done */
void host_freeze(Host *host);
void host_thaw(Host *host);
void proc_start(Host *host, ProcKind proc);
void proc_kill(Host *host, ProcKind proc, int64_t restart_ms);
void proc_leave(Host *host, ProcKind proc); /* crmd or lrmd, in order; started again after it */
void proc_stop(Host *host, ProcKind proc);
void proc_continue(Host *host, ProcKind proc);
void host_stall(Host *host, int more); /* one fault more, or less, blocks lrmd's main loop */
void host_step_soon(Host *host, ProcKind proc);
/** host_new: @node: (nullable) (transfer full): its name, size and version */
void host_new(Fast *fast, guint index, HaNode *node);
void host_free(Host *host);

/* watchdog.c */
void watchdogd_begin(Host *host);
void watchdogd_end(Host *host);
void device_off(Host *host);
HaOutcome client_guard(Host *host, HaGuardVerb verb, HaGeneration generation, HaTime deadline);
void client_ask(Host *host);
void client_try_device(Host *host); /* what ha_host_try_device() does */

/* net.c: links, and the rings that they allow */
void net_link(Fast *fast, guint from, guint to, int more); /* one fault more, or less, on it */
void net_changed(Fast *fast);                              /* a link, a host or a daemon */
void net_form_soon(Fast *fast, int64_t delay_ms);
/* A host that runs already when it becomes a node has knocked in vain so far: it is let in now. */
void net_reconfigured(Fast *fast, guint members_before);
void net_unstall(Fast *fast);
bool net_stalled(Fast *fast, Ring *ring);
guint net_answering(Fast *fast, Ring *ring);
bool net_is_member(const State *state, guint host);
guint net_members(const State *state); /* how many */
/* @count members of @ring decide in it. */
bool net_decides(Fast *fast, const Ring *ring, guint count);
Ring *net_open(Fast *fast); /* in which updates flow now, with a majority at work; NULL: none */
void ring_unref(Ring *ring);

/* grace.c */
void grace_open_ring(Fast *fast, const Ring *ring);
int64_t grace_wait_left_ms(const Host *voter, const char *node); /* 0: it does not wait for @node */

/* cfs.c: one history */
State *state_ref(State *state);
void state_unref(State *state);
State *state_next(Fast *fast); /* (transfer full) after the one accepted last, to be changed */
HaConfig *state_config(Fast *fast, State *state, const char *sid);    /* to be changed; or NULL */
void state_add_config(Fast *fast, State *state, HaConfig *config);    /* (transfer full) */
HaLeaseView *state_lease(Fast *fast, State *state, const char *name); /* to be changed; or NULL */
void state_set_lease(Fast *fast, State *state, const char *name, HaLeaseView *view);
void state_set_lrm(Fast *fast, State *state, const char *node, HaLrmStatus *status);
void state_set_off(Fast *fast, State *state, HaOff *off); /* it is kept already */
void state_set_move(Fast *fast, State *state, const char *sid, const Move *move); /* NULL: none */
void state_set_status(State *state, HaStatus *status); /* (transfer full) */
GPtrArray *state_commands(State *state);               /* to be changed */
Op *op_new(Host *host, ProcKind proc, OpKind kind);
void op_unref(Op *op);
void op_send(Op *op); /* (transfer full) */
void op_answer(Op *op, int outcome, int64_t left_ms);
void cfs_accept(Fast *fast, State *state, Op *op); /* (transfer full) @state; NULL: refused */
void cfs_opened(Fast *fast, Ring *ring);           /* what was accepted and not committed */
void cfs_flush(Host *host);
void cfs_lose(Host *host); /* it is in no majority any more */
void cfs_show(Host *host, State *state);
void cfs_begin(Fast *fast);
void cfs_end(Fast *fast);
/* What an administrator does: false: no majority, or @edit says no; then nothing happens. */
bool cfs_edit(Fast *fast, bool (*edit)(Fast *fast, State *state, gpointer data), gpointer data);

/* apply.c: conditions, and what they let through */
bool apply_op(Fast *fast, Op *op, State *state);
bool apply_holds(const HaWorld *world, const char *lease, HaGeneration generation);

bool apply_is_dead(Fast *fast, const HaWorld *world, const HaRun *run); /* S34 */
void apply_void(HaConfig *config);                                      /* S57 */

/* suspend.c */
void suspend_seat(Seat *seat);
void suspend_power_off(Host *host);
bool suspend_holds(const Host *host, const char *sid); /* the note lists it */
bool suspend_is_harmless(const Qemu *qemu);            /* it is suspended */
void suspend_continued(Qemu *qemu); /* it may leave an orphaned socket from now on */
void suspend_end_orphans(Host *host, const char *sid); /* guest/qemu/writes.h */
bool suspend_prove_dead(Host *host, const char *sid);  /* NULL: all that the note does not list */
void suspend_overtake(Fast *fast, const char *sid, const Qemu *except);
void suspend_granted(Host *host);
void suspend_check_release(const Host *host, HaGeneration generation);
void suspend_tick(Fast *fast);
void begin_outage(Fast *fast, Host *host, const FaultPlan *plan);
void end_outage(Fast *fast, Host *host, const FaultPlan *plan);

/* restarts.c */
void begin_restarts(Fast *fast, Host *host, const FaultPlan *plan);
bool restarts_are_recent(const Host *host);

/* power.c */
HaOutcome power_run(HaEnv *env, const HaPowerRun *wanted, GError **error);
const PowerRun *power_lives(Fast *fast, const Host *host); /* NULL: none can switch it off */
const char *power_boot(const PowerRun *run);
void power_configure(Fast *fast, State *state);
bool power_holds(Fast *fast, const State *state, const HaChange *change, const char *boot_seen);
void power_apply(Fast *fast, State *state, const HaChange *change);
bool power_refuses(const State *state, const char *node, const char *boot);

/* lease.c */
const HaLeaseView *lease_accepted(Fast *fast, const char *name);
void lease_order(Fast *fast, Op *op); /* TAKE, FENCE */
void lease_renew(Fast *fast, Op *op);
/* Until the voter would say yes to a take of it (S21): 0 and less: it would now. */
int64_t lease_left_for(const Host *voter, const LeaseMemory *memory, HaGeneration generation);
LeaseMemory *lease_memory(Fast *fast, const char *name);
void lease_forget(const Host *voter); /* its cfsd remembers nothing any more */

/* env.c */
void seat_init(Seat *seat, Host *host, ProcKind proc);
void seat_reset(Seat *seat);
void seat_clear(Seat *seat);
void keep_answer(Op *op, int outcome, int64_t left_ms);
void host_reset_nodes(Host *host);
void host_reconcile(Host *host);

/* times.c: times that change while leases are held (S61) */
void times_configure(Seat *seat);                         /* for a lease that it is about to take */
void times_step(Seat *seat);                              /* after each step of its manager */
HaTime times_adopt(Seat *seat, const HaLeaseView *lease); /* Returns: s */
HaTime times_block_deadline(const Host *host, HaTime deadline); /* fitted to the device */
bool times_apply(Fast *fast, Op *op, State *state);
bool times_set_device(Host *host, int device_ms); /* in watchdogd; true: the device is fed by it */
void times_check_deadline(Host *host, const HaLeaseView *lease, const Promise *promise);
void begin_times(Fast *fast, Host *host, const FaultPlan *plan);
void end_times(Fast *fast, Host *host, const FaultPlan *plan);

/* guest.c */
HaOutcome guest_submit(HaEnv *env, const HaJob *job, int *rc);
void guest_abort_job(HaEnv *env, uint64_t id);
bool guest_adopt_move(HaEnv *env, const char *sid, uint64_t id);
void guest_start_by_hand(Host *host, const char *sid);
void guest_task_answer(Op *op, int outcome);
void guest_die(Qemu *qemu, bool cleanly);
void guest_kill_gate(Host *host, const char *gate); /* but what the note lists */
void guest_kill_tasks(Host *host, const char *gate);
void guest_changed(Host *host); /* its processes or tasks */
void guest_refresh_local(Host *host);
void task_unref(Task *task);
void task_end(Task *task, int rc);
void task_later(Task *task, int64_t low_ms, int64_t high_ms, void (*step)(Task *task));
Task *guest_task(Host *host, HaJobKind kind, const char *sid); /* borrowed: among the host's */
Qemu *guest_new_qemu(Task *task);
Qemu *guest_find(Host *host, const char *sid); /* alive there, or NULL */

/* guest_state.c */
void guest_add_probe(Fast *fast, HaConfig *config);
void guest_probe(Host *host);           /* fills local.ready and local.sick */
void guest_watch_poweroffs(Host *host); /* fills local.powered_off */
void guest_forget_poweroff(HaEnv *env, const char *sid);
void begin_guest_reboot(Fast *fast, Host *host, const FaultPlan *plan);
void begin_guest_pause(Fast *fast, Host *host, const FaultPlan *plan);
void begin_guest_poweroff(Fast *fast, Host *host, const FaultPlan *plan);
void end_guest_poweroff(Fast *fast, Host *host, const FaultPlan *plan);
bool guest_asks_for_stop(const Qemu *qemu); /* by a boot loop, or by its power-off */
void check_probe_event(Host *host, const HaEvent *event);
void check_stays_off(Host *host, const char *sid);    /* before its QEMU starts */
void check_stop_request(Host *host, const char *sid); /* the LRM commits one */

/* migrate.c */
void migrate_begin(Task *task);
void migrate_answer(Op *op, int outcome);
void migrate_reconcile(Host *host, const char *sid);
bool migrate_apply(Fast *fast, Op *op, State *state);
const Move *migrate_of(const State *state, const char *sid); /* open; or NULL */

/* guest.c, of stories */
void guest_measure(Host *host); /* into its nodes */

/* storage.c: each guest has its disks on one of FAST_STORAGES */
void storage_lose(Fast *fast, Host *host, guint storage);
void storage_return(Fast *fast, Host *host, guint storage);

/* refusal.c */
void begin_refusal(Fast *fast, Host *host, const FaultPlan *plan);
void end_refusal(Fast *fast, Host *host, const FaultPlan *plan);
bool refusal_accepts(Fast *fast, const HaCommit *commit, GError **error);

/* uplink.c */
void begin_uplink(Fast *fast, Host *host, const FaultPlan *plan);
void end_uplink(Fast *fast, Host *host, const FaultPlan *plan);
void check_uplinks(Fast *fast);
bool storage_lacks(const Host *host, const char *sid);
bool storage_holds_up(const Qemu *qemu); /* it lives, and does nothing */

/* late.c, slow_moves.c, unkillable.c */
void begin_late(Fast *fast, Host *host, const FaultPlan *plan);
void end_late(Fast *fast, Host *host, const FaultPlan *plan);
bool late_fails_start(const Host *host, const char *sid);
void begin_slow_moves(Fast *fast, Host *host, const FaultPlan *plan);
void end_slow_moves(Fast *fast, Host *host, const FaultPlan *plan);
void begin_unkillable(Fast *fast, Host *host, const FaultPlan *plan);
void end_unkillable(Fast *fast, Host *host, const FaultPlan *plan);
Qemu *unkillable_find(const Host *host, const char *sid); /* or NULL */
void unkillable_release(Host *host);                      /* it exits */
void unkillable_show(Host *host);                         /* in what its LRM sees */

/* copies.c: receivers of replication (S51) */
void copies_begin(Fast *fast, uint64_t seed);
void copies_tick(Fast *fast);
void copies_claim(Host *host, const char *sid); /* what replica_claim() does */

/* combined.c */
const char *combined_draw(Fast *fast, uint64_t dice); /* rules.cfg; lives as long as the history */
void combined_tick(Fast *fast);

/* planned.c */
void planned_set_free_memory(Host *host, double bytes); /* negative: it is not measured */
void planned_check_commit(Host *master, const HaCommit *commit);

/* rules.c */
bool rules_surely_allow(const HaWorld *world, const char *sid, const char *node);

/* check.c */
void fast_violate(Fast *fast, int invariant, const char *format, ...) G_GNUC_PRINTF(3, 4);
guint check_hash(gconstpointer generation);
gboolean check_equal(gconstpointer a, gconstpointer b);
void check_continued(Qemu *qemu);
void check_received(Host *host, const char *sid); /* a receiver writes to its disks there */
void check_owners(Fast *fast);                    /* guests may have gone to other nodes */
void check_died(Qemu *qemu);
void check_ended(const Qemu *qemu); /* about to die with its gate, or with its host */
void check_recovered(Fast *fast, const HaConfig *config, const HaChange *change);
void check_accepted(Fast *fast, const HaCommit *commit);
void check_committed(Fast *fast, const State *before, const Op *op);
void check_switched_off(Host *host, const char *boot);
void check_acts(Host *host, HaGeneration generation, const char *what);
void check_submitted(Host *host, const HaJob *job);
void check_fed(Host *host);
void check_closed(Host *host, HaGeneration owner);
void check_promised(Host *host, HaGeneration owner, HaTime deadline);
void check_extended(Host *host, HaGeneration owner, HaTime deadline);
void check_granted(Fast *fast, const char *lease, HaGeneration before, HaGeneration generation,
                   bool by_lapse, guint host);
void check_heard(Fast *fast, HaGeneration generation, int64_t sent_ms);
const HaConfig *check_config(Fast *fast, const char *sid); /* as committed */
const HaRun *check_record(Fast *fast, const Qemu *qemu);
[[nodiscard]] bool check_runs_anywhere(Fast *fast, const char *sid);
void check_killed(Host *host);
void check_stalled(Host *host);
void check_cannot_write(Host *host);
void check_recovery(Fast *fast);
void check_disturbed(Fast *fast, guint host); /* FAST_HOSTS: no single one */
void check_unquiet(Fast *fast, int more);     /* a lasting fault begins or ends */
void check_tick(Fast *fast);
Qemu *check_running(Fast *fast, const char *sid); /* on any host; or NULL */
/* Only @events begins and ends of faults so far, in a cluster of three or more without delays. */
[[nodiscard]] bool check_is_undisturbed(const Fast *fast, uint64_t events);
void check_start_ended(Fast *fast, const char *sid, bool ok);
int64_t check_retry_due_ms(Fast *fast, const char *sid); /* A3: at the latest; 0: none is due */
void check_created(Qemu *qemu);

enum { ANSWER_OK, ANSWER_CONFLICT, ANSWER_NO_QUORUM, ANSWER_UNKNOWN };
