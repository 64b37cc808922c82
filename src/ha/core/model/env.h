#pragma once
#include "base/cfs_generation.h"
#include "base/json.h"
#include "base/presence.h"
#include "ha/core/model/copies.h"
#include "ha/core/model/event.h"
#include "ha/core/model/free_memory.h"
#include "ha/core/model/obstacles.h"
#include "ha/core/model/probe.h"
#include "ha/core/model/readiness.h"
#include "ha/core/model/status.h"
#include "ha/core/model/timing.h"

/*
 * All that the HA core may know of the world, or do to it. Production (src/ha) and the simulator
 * (src/sim) implement just these; what the one shows, the other does.
 *
 * No call waits. Where an answer takes time, the call returns HA_PENDING and the owner of the
 * environment steps the core again (crm_step, lrm_step) when the answer is there; the same call
 * then tells it.
 */

typedef CfsGeneration HaGeneration; /* of a lease (S18); {0, 0}: none */

int ha_generation_compare(HaGeneration a, HaGeneration b);
bool ha_generation_none(HaGeneration generation);
char *ha_generation_text(HaGeneration generation); /* "E.S" */
bool ha_generation_parse(const char *text, HaGeneration *generation);

typedef enum {
    HA_DONE,
    HA_PENDING, /* under way; step again when there is news */
    HA_REFUSED, /* not possible now; ask again later */
} HaOutcome;

/* ------------------------------------------------------------------ one committed snapshot */

typedef enum {
    HA_REQUEST_STARTED,
    HA_REQUEST_STOPPED,
    HA_REQUEST_DISABLED,
    HA_REQUEST_IGNORED,
} HaRequest;
const char *ha_request_name(HaRequest request);
bool ha_request_parse(const char *name, HaRequest *request); /* "enabled" is started */

/* A guest's run record (S39), with what is known about its death. */
typedef struct {
    char *node;
    char *boot;
    char *start_id;
    HaGeneration guard; /* {0, 0}: unguarded */
    bool power_off;     /* recorded: the power of that node and boot was cut (S35) */
    bool stated_dead;   /* an operator said so for this guest (S34) */
    bool migrating;     /* a migration record exists */
    bool is_void;       /* it can never be resumed (S57) */
} HaRun;

typedef enum { HA_OWNER_NONE, HA_OWNER_HOME, HA_OWNER_OTHER } HaOwner;

/* The state of a VM's local disks, beside its copies (disks.h). All pointers are nullable. */
typedef struct {
    bool replicated;   /* it has a replication job, or had one */
    uint64_t version;  /* of its data history; 0: it has none */
    HaOwner owner;     /* whether that history names the VM's node */
    bool shutdown;     /* G7, as in that history */
    char *fault;       /* G8: why the disks on its node are not usable as they are */
    bool replaced;     /* A8: by disks of unknown origin, which only a user may choose or abandon */
    char **publishers; /* online nodes that publish a copy, usable or not */
    char **unreported; /* nodes that may have a copy, but whose daemon or storage is not up yet */
    char *unconfirmed_sync; /* the target of its sync record, if that cannot report its replica */
    PresenceEnd writer;     /* of the boot in which it ran last, if that limits its writes */
} HaDisks;

/* A service as configured: its section of resources.cfg and the node whose folder has the guest. */
typedef struct {
    char *sid;  /* "vm:100" */
    char *type; /* "vm" */
    char *node; /* NULL: no such guest */
    HaRequest state;
    bool failback;
    int max_restart;
    int max_relocate;
    char *group;    /* legacy, or NULL */
    char *lock;     /* the guest's lock, or NULL */
    char **depends; /* sids that have to be up before it is started, or NULL */
    char **unfit;   /* nodes on which it cannot start (its own: for a lost storage), or NULL */
    char **leaves;  /* of those, nodes that it is to leave even while it runs there, or NULL */
    GHashTable *obstacles; /* why not, and where it cannot be moved to (obstacles.h), or NULL */
    char *local_disks;     /* with `copies`, for messages: "scsi0 (tank:vm-100-disk-0), …" */
    int order;             /* of the guest's `startup`; 0: none */
    int up_s;              /* of the guest's `startup`: those after it wait so much longer */
    HaProbe *probe;        /* how its health is looked at, or NULL */
    uint64_t version;      /* of the guest's configuration file */
    GHashTable *copies; /* of disks that are on its node alone (copies.h); NULL: all reach them */
    int64_t max_loss_s; /* what it may lose by going on from a copy: seconds, or HA_LOSS_… */
    HaRun *run;         /* or NULL: nothing runs, as far as anybody committed */
    double max_cpu;     /* cores, static figures; 0: unlimited */
    double max_mem;     /* bytes */
    double next_mem;    /* max_mem from its next start on, if a change is pending; else 0 */
    double cpu;         /* in use, dynamic figures */
    double mem;
    bool has_static, has_dynamic;
    bool unmanaged; /* a guest that is not in resources.cfg: only its load counts */
    bool runs;      /* unmanaged: it runs */

    char **no_uplink;         /* nodes on which a bridge of its NICs has lost its uplink, or NULL */
    bool follows_uplink;      /* network-loss: it migrates from such a node */
    bool leaves_lost_storage; /* storage-loss; the core sees its effect in `leaves` */
    bool is_unplugged;        /* all its NICs have link_down; only for health probes */
    uint32_t down_nics;       /* bit N: netN has link_down; likewise */
    bool stays_off;           /* on-poweroff: it is not restarted after its guest has powered off */
    HaDisks disks;
    char *left_to_hook; /* what its node lacks, but its pre-start hook may create; or NULL */

    /* For predictions only; the pointers are nullable. */
    char *corruption;         /* "QEMU has marked its disk scsi0 as corrupt", while it runs */
    bool corruption_is_local; /* that disk is not on shared storage, so a replica is intact */
    char *pending_error;      /* why no node can start it with its pending changes */
    char **exclusive;         /* host resources that VMs cannot share: "PCI mapping 'gpu'" */
} HaConfig;
bool ha_config_is_locked(const HaConfig *config); /* by another lock than that of hibernation */
/** ha_config_needs_live_migration: A1: the VM is to run, and @target has no replica, so an offline
 *  migration would keep it down while all of its disks are copied. @config: (nullable) */
bool ha_config_needs_live_migration(const HaConfig *config, const char *source, const char *target);
bool ha_config_fits(const HaConfig *config, const char *node);     /* it can start there */
bool ha_config_migrates(const HaConfig *config, const char *node); /* it can be moved there */
bool ha_config_leaves(const HaConfig *config, const char *node);
/** ha_config_lacks: (nullable): why it cannot start on @node, its own, although its storages are
 *  there: a missing bridge, for example (A3) */
const char *ha_config_lacks(const HaConfig *config, const char *node);
/** ha_config_backup_hangs: it is to leave a lost storage, so its backup cannot end either */
bool ha_config_backup_hangs(const HaConfig *config, const char *node);
bool ha_config_lacks_uplink(const HaConfig *config, const char *node);
void ha_config_free(HaConfig *config);
HaConfig *ha_config_copy(const HaConfig *config);
uint32_t ha_sid_vmid(const char *sid); /* 0 if it has no number */
void ha_run_free(HaRun *run);
HaRun *ha_run_copy(const HaRun *run);

/* What the managers of this build can do, in the numbers of the existing system, whose groups are
 * converted by them. */
#define HA_LEVEL "9.2.0"

typedef struct {
    char *name;
    bool online;    /* a member of this node's open epoch */
    char *boot;     /* as that node said last; NULL: unknown */
    int weight;     /* votes */
    char *version;  /* "9.0.0~2" or NULL */
    double max_cpu; /* 0: unknown */
    double max_mem;
    double cpu; /* measured: cores in use; dynamic figures */
    double mem;
    bool has_capacity, has_usage;
    bool restarting; /* offline for a few seconds, since its cfsd or Corosync has ended */
    bool in_grace;   /* missing since an outage, and still waited for (S59) */
    bool link_flaps; /* one of its links comes and goes, while another keeps it a member */
    char *refusal; /* why it takes no lease, so that nothing can be started there; NULL: it does */
    char *cannot_write; /* why its system disk takes no writes; NULL: it does */

    double reserved_mem;   /* of max_mem, for the host and ZFS's ARC */
    HaReadiness readiness; /* only in predictions */
    HaFreeMemory free_memory;
    char *domain; /* the label of its failure domain (domains.h), or NULL */
} HaNode;
void ha_node_free(HaNode *node);
double ha_node_vm_memory(const HaNode *node); /* bytes that its VMs can have */

/* LAPSED: held, and no renewal was heard here for as long as it lives; others may have heard one.
 */
typedef enum { HA_LEASE_FREE, HA_LEASE_HELD, HA_LEASE_LAPSED, HA_LEASE_FENCED } HaLeaseState;

typedef struct {
    HaLeaseState state;
    char *node; /* holder; for a fenced agent lease, whose it was; "" if none */
    char *boot;
    HaGeneration generation; /* of the newest grant, also if free or fenced */
    int64_t heard_s; /* for people: the last renewal of a holder that is away; 0: not known */
    HaLeaseTimes times;
} HaLeaseView;
void ha_lease_view_free(HaLeaseView *view);

/* A fence run as recorded (S35, S36): for a boot, not for a node. */
typedef enum { HA_OFF_RUNNING, HA_OFF_DONE, HA_OFF_FAILED } HaOffState;

typedef struct {
    char *node;
    char *boot;
    HaGeneration manager; /* who began it */
    int64_t deadline_s;   /* wall clock, for people */
    HaOffState state;
} HaOff;
void ha_off_free(HaOff *off);

/* No run lives longer, from before it is on record, whatever its agents do: whoever finds one that
 * another began waits this. */
#define HA_OFF_RUN_MS 20000

typedef enum {
    HA_FENCING_TESTED,   /* not configured: power devices where they are tested, beside watchdogs */
    HA_FENCING_WATCHDOG, /* no power device is used */
    HA_FENCING_HARDWARE, /* only a confirmed power-off counts */
    HA_FENCING_BOTH,
} HaFencing;

typedef struct {
    char *mode; /* "basic", "static", "dynamic" */
    bool rebalance_on_start;
    bool auto_rebalance;
    double threshold;      /* 0.3 */
    char *method;          /* "bruteforce", "topsis" */
    int hold_rounds;       /* 3 */
    double margin;         /* 0.1 */
    char *shutdown_policy; /* "conditional", "freeze", "failover", "migrate" */
    int max_workers;       /* 4; 0: run in line */
    char *profile;         /* "fast", "steady", "classic" */
    int tolerance_s;       /* K, in place of the profile's; 0: not set */
    int reboot_wait_s;     /* for a node that reboots, before its frozen VMs are recovered */
    HaFencing fencing;
    bool holds_for_memory; /* `overcommit=0`: a recovery waits until a node has the memory */
} HaDatacenter;
enum { HA_REBOOT_WAIT_S = 300 };
HaDatacenter *ha_datacenter_new(const char *default_profile); /* all defaults */
HaDatacenter *ha_datacenter_copy(const HaDatacenter *datacenter);
void ha_datacenter_free(HaDatacenter *datacenter);
/** ha_datacenter_set: one property of "ha" or "crs". Returns: false: without effect */
bool ha_datacenter_set(HaDatacenter *datacenter, const char *section, const char *key,
                       const char *value);

/* What this node itself knows, not through the cluster filesystem; read without waiting. */
typedef struct {
    bool watchdog_open;  /* armed by us or by the local manager before us */
    HaGeneration owner;  /* whose deadline watchdogd keeps; {0, 0}: nobody's */
    HaTime deadline;     /* D */
    GHashTable *running; /* sids of guests whose process lives here (a set) */
    GHashTable *busy;    /* sids with a task of ours under way (a set) */
    GHashTable *gates;   /* sid -> char *: "E.S" of the gate that its process is in; "u": none */
    GHashTable *sick;    /* sid -> char *: why its health counts as failed; NULL: none */
    GHashTable *ready;   /* sids that are probed and have answered (a set); NULL: none */
    bool gate_dead;      /* the last HA_GUARD_END is proven (S30) */
    HaGeneration gate_dead_of;

    GHashTable *unkillable; /* sid -> char *: why its kill has not ended; NULL: none */

    /* Both outlive the LRM, but not the boot. NULL: none. */
    GHashTable *powered_off; /* sid -> char *: the start id of a run whose guest has powered off */
    GHashTable *asked_off;   /* those of them that Quorate had asked to (a set) */
} HaLocal;

/* clang-format off */
typedef struct {
    uint64_t version;   /* equal numbers, equal snapshots (but for wall_s); 0: not known */
    char *error;        /* why files cannot be read; NULL: all of this is valid, else up to nodes */
    bool quorate;       /* this node is in an open epoch (S1) */
    bool witness;       /* there is one: half of the votes may go on too (S3) */
    bool grace;         /* less than L has passed since a time without a majority (S59) */
    uint64_t lineage;   /* changes with a forced recovery (S5) */
    char *boot;         /* of this node */
    int64_t wall_s;     /* for time stamps that people read */
    const HaLocal *local;
    GHashTable *nodes;  /* name -> HaNode: the configuration's nodes, and who is online */

    HaStatus *status;          /* manager_status */
    uint64_t status_version;   /* 0: no such file */
    GHashTable *lrm;           /* node -> HaLrmStatus */
    GHashTable *configs;       /* sid -> HaConfig, unmanaged guests too */
    uint64_t resources_version;
    char *rules_text;          /* rules.cfg, NULL if none */
    uint64_t rules_version;
    char *groups_text;         /* groups.cfg, NULL if none */
    uint64_t groups_version;
    GPtrArray *commands;       /* char *: lines of crm_commands */
    uint64_t commands_version;
    HaDatacenter *datacenter;
    GHashTable *leases;        /* lease name -> HaLeaseView */
    GHashTable *offs;          /* node -> HaOff: its last fence run; NULL: none ever */
    char *fence_text;          /* ha/fence.cfg, NULL if none */
    char *fence_status_text;   /* ha/fence_status, NULL if none: what was tested */
    uint64_t fence_status_version;
} HaWorld;
/* clang-format on */

/** ha_world_new: empty tables that own what is put into them; local is borrowed. */
HaWorld *ha_world_new(void);
void ha_world_free(HaWorld *world);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaWorld, ha_world_free)
const HaNode *ha_world_node(const HaWorld *world, const char *name); /* NULL: unknown */
bool ha_world_online(const HaWorld *world, const char *name);
/** ha_world_has_lease: on record, and by its own word: of two nodes that were cut off from each
 * other neither could take the other's lease away, and so it stays on record when it is long over
 */
bool ha_world_has_lease(const HaWorld *world, const HaNode *node);
/** ha_world_refusal: why @name takes no part in HA: no watchdog, say; NULL: it does, or goes on
 * with a lease that it still has */
const char *ha_world_refusal(const HaWorld *world, const char *name);
/** ha_world_goes_down: the LRM of @node has announced its restart, or the shutdown of its host */
bool ha_world_goes_down(const HaWorld *world, const char *node);
bool ha_world_host_goes_down(const HaWorld *world, const char *node); /* only the latter */
bool ha_world_cannot_write(const HaWorld *world, const char *name);
/** ha_world_has_other_writable: an online node other than @name can write */
bool ha_world_has_other_writable(const HaWorld *world, const char *name);
bool ha_world_most_are_away(const HaWorld *world); /* more than half: of nodes, or of votes */
bool ha_world_goes_on(const HaWorld *world, int left, int total); /* with so many votes left */
const HaConfig *ha_world_config(const HaWorld *world, const char *sid); /* NULL: none */
/** ha_world_apply_pending: VMs that run on no online node count with their pending memory. */
void ha_world_apply_pending(HaWorld *world);
const HaLeaseView *ha_world_agent_lease(const HaWorld *world, const char *node); /* NULL: none */
const HaOff *ha_world_off(const HaWorld *world, const char *node);               /* NULL: none */

/* ------------------------------------------------------------------ effects */

typedef struct {
    HaGeneration generation;
    HaTime heard;    /* s: read before the newest renewal was sent that a majority has heard */
    bool renew;      /* in: send a renewal now, or ask for it; false: only tell what is known */
    bool fresh;      /* taken by this very call, not renewed */
    int64_t left_ms; /* with HA_REFUSED: how long it may still live; -1: unknown */
} HaLease;

typedef enum {
    HA_GUARD_ARM,     /* open the device, set the timeout, read it back (S26) */
    HA_GUARD_PROMISE, /* @deadline: D = s + W for @generation (S27) */
    HA_GUARD_EXTEND,  /* the same for an expired generation, while a storage block stands (S55) */
    HA_GUARD_END,     /* close the gate of @generation; kill what the saved note does not list as
                         suspended, and prove it dead (S29, S30) */
    HA_GUARD_CLOSE, /* close the device in order: all of @generation is dead, or nothing is guarded
                     */
} HaGuardVerb;

typedef enum {
    HA_CHANGE_STATUS,      /* manager_status := text, if at version */
    HA_CHANGE_LRM_STATUS,  /* nodes/NODE/lrm_status := text */
    HA_CHANGE_RECOVER,     /* sid: configuration from -> to, if at version; see below */
    HA_CHANGE_SET_REQUEST, /* sid: state in resources.cfg := text, if at version */
    HA_CHANGE_CLEAR_LOCK,  /* sid: remove the guest's lock text; on node from, if at version */
    HA_CHANGE_COMMANDS,    /* take the first count lines off crm_commands, if at version */
    HA_CHANGE_RULES,       /* rules.cfg := text, if at version */
    HA_CHANGE_DROP_GROUP,  /* sid: remove its group; failback := 0 if text is "nofailback" */
    HA_CHANGE_GROUPS,      /* remove groups.cfg; or groups.cfg := text, if at version */
    HA_CHANGE_GIVE,        /* node: its fenced agent lease, at generation, may be taken again */
    HA_CHANGE_GUARD,       /* sid: run record's guard := generation ({0, 0} clears), if start id */
    HA_CHANGE_RUN_CLEAR,   /* sid: remove the run record with that start id: proven dead here */
    HA_CHANGE_OFF,         /* node, boot text, generation: its fence run is in state count; below */
    HA_CHANGE_FENCE_STATUS, /* ha/fence_status := text, if at version */
    HA_CHANGE_RESUME,   /* sid: guard := generation, if start id, lineage, on node from at version,
                           not void and not migrating (S56) */
    HA_CHANGE_ABORT,    /* sid: abort the migration of the run with that start id (S47) */
    HA_CHANGE_SHUTDOWN, /* sid: the data history's shutdown flag := count, if at history_version */
} HaChangeKind;

/*
 * HA_CHANGE_RECOVER (S44): conditions are version, and
 *   @fenced: the agent lease of @node (that the run record names) is fenced at @generation, and the
 *            run record is dead (S34: cfs condition `dead`), or
 *   else:    there is no run record (cfs condition `run` null).
 *
 * HA_CHANGE_OFF (S35, S36): a run begins (HA_OFF_RUNNING) only while @node holds the lease @from at
 * @fenced_at, its last boot is the one named, and no other run for it is on record; it ends only if
 * that run is on record.
 */
typedef struct {
    HaChangeKind kind;
    char *sid;
    char *node; /* LRM_STATUS, GIVE, RECOVER */
    char *from;
    char *to;
    char *text;
    char *start_id;
    uint64_t version;
    int count;
    bool fenced;
    HaGeneration generation;
    HaGeneration fenced_at; /* OFF: of the lease */
    uint64_t lineage;
    uint64_t sync_version; /* RECOVER to a replica that is in sync: of that record; else 0 */
    /* RECOVER to a published copy: the data history approves it, if at history_version */
    bool approves;
    DataPosition position;
    char **considered;
    uint64_t history_version;
} HaChange;

enum { HA_HISTORIES_MAX = 64 }; /* in one commit, whose size is limited */

typedef struct {
    uint64_t id; /* counts up in each manager; comes back with the outcome */
    char *lease; /* every change is conditioned on this lease at generation; NULL: none */
    HaGeneration generation;
    GPtrArray *changes; /* HaChange: all or nothing */
    /* Of a round of the CRM, for its notifications; borrowed during HaEnv.commit(). Else NULL. */
    const GPtrArray *events; /* HaEvent */
    const HaStatus *status;
} HaCommit;
HaCommit *ha_commit_new(const char *lease, HaGeneration generation);
HaChange *ha_commit_add(HaCommit *commit, HaChangeKind kind,
                        const char *sid); /* borrowed, to fill */
void ha_commit_free(HaCommit *commit);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaCommit, ha_commit_free)

typedef enum {
    HA_JOB_START, /* in the gate of generation, by the steps of S40 */
    HA_JOB_STOP,  /* orderly within timeout, then killed; run record cleared after the proof */
    HA_JOB_MOVE,  /* to target; live if asked and possible, else stop and rename */
    HA_JOB_GUARD, /* move the running guest's processes into the gate of generation (S33) */
} HaJobKind;

typedef struct {
    uint64_t id; /* counts up in each local manager */
    HaJobKind kind;
    const char *sid;
    const char *target;
    int timeout_s; /* STOP; -1: the guest's own */
    bool live;
    const char *options; /* (nullable) MOVE: as they came with the command */
    bool with_host;      /* STOP: the host goes down, and with it the task that locked the VM */
    HaGeneration generation;
    /* GUARD without a generation: the gate that it leaves. A late job must not take the VM out of
     * the gate that it was resumed in. */
    HaGeneration leaves;
} HaJob;

/* A fence run as it is carried out: by each device in turn, until one has done it. */
typedef struct {
    uint64_t id; /* counts up in each manager: asked for again, the same run tells how it goes */
    const char *node;
    const char *boot;
    GPtrArray *tries; /* GPtrArray of HaFenceOutlet: all of one at once; read by the first call */
    int64_t left_ms;  /* of HA_OFF_RUN_MS; read by the first call */
} HaPowerRun;

typedef struct HaStep HaStep;                     /* suspension.h */
typedef struct HaSuspensionNote HaSuspensionNote; /* suspended.h */

typedef struct HaEnv HaEnv;
struct HaEnv {
    const char *node;       /* this node's name */
    const HaTiming *timing; /* in force; may change while a lease is held (S61) */
    bool checks_all;        /* each step also checks the expensive invariants */

    HaTime (*now)(HaEnv *env);

    /* The newest committed snapshot; valid until the next call. Never NULL. */
    const HaWorld *(*read)(HaEnv *env);

    /*
     * Take the lease, or renew it. HA_DONE: this node holds it, @lease filled. @lease->renew says
     * whether to send anything; what was heard meanwhile is told in @lease->heard. HA_REFUSED: it
     * is another's, or was lost (then lease_release() first, to begin anew).
     * For another node's agent lease, by the master: HA_DONE says that it is fenced (S22): lapsed
     * by vote or free, and now nobody's until HA_CHANGE_GIVE.
     */
    HaOutcome (*lease_hold)(HaEnv *env, const char *name, HaLease *lease);
    HaOutcome (*lease_release)(HaEnv *env, const char *name, HaGeneration generation);

    /* The watchdog and the gate. HA_GUARD_END is DONE when proven; call it again until it is. */
    HaOutcome (*guard)(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline);

    /*
     * HA_DONE: committed. HA_REFUSED: definitely not, @error says why (Q_ERROR_CONFLICT,
     * Q_ERROR_NO_QUORUM, …). HA_PENDING: crm_committed() or lrm_committed() will tell, also
     * Q_ERROR_UNKNOWN. @commit is borrowed.
     */
    HaOutcome (*commit)(HaEnv *env, const HaCommit *commit, GError **error);

    /*
     * Runs one thing with one service. HA_DONE: @rc is the result. HA_PENDING: lrm_job_done()
     * brings it. Says what it does by emit (move-begin, service-locked, …).
     */
    HaOutcome (*submit)(HaEnv *env, const HaJob *job, int *rc);
    /* Kills its task; lrm_job_done() follows. The first call for a move only asks it to end. */
    void (*abort_job)(HaEnv *env, uint64_t id);
    /* (nullable): Ends the post-start hook of @sid if it has run for @limit_ms. Its task then
     * succeeds, and QEMU is not touched. Returns: false: there is no such hook */
    bool (*cancel_post_start)(HaEnv *env, const char *sid, int64_t limit_ms);
    /* Makes the task that already moves @sid the job @id. Returns: false: there is none */
    bool (*adopt_move)(HaEnv *env, const char *sid, uint64_t id);

    /*
     * Switches a node off; NULL: nothing here can. The first call for a (node, boot, manager)
     * begins, after another look: that boot still, no member, its lease unchanged (S36). HA_DONE:
     * all outlets of one device said "off" at once, on fresh sessions (S35). HA_REFUSED: nothing of
     * the run lives any more and nothing was proven; @error says why.
     */
    HaOutcome (*power)(HaEnv *env, const HaPowerRun *run, GError **error);

    void (*emit)(HaEnv *env, const HaEvent *event);

    void (*forget_poweroff)(HaEnv *env, const char *sid); /* removes it from HaLocal.powered_off */

    /* For the lease loop's suspension (suspension.h); all NULL: VMs are killed instead. */
    void (*lease_drop)(HaEnv *env); /* forgets an expired lease without releasing it (S59) */
    void (*start_step)(HaEnv *env, HaStep *step);
    bool (*save_note)(HaEnv *env,
                      const HaSuspensionNote *note); /* outlives the process, not the boot */
    char *(*load_note)(HaEnv *env); /* (transfer full): its text; NULL: there is none */
};

void ha_emit(HaEnv *env, HaEvent *event); /* @event: (transfer full) */

/** ha_assert_no_violation: aborts, unless @violation, which names a broken invariant, is NULL */
void ha_assert_no_violation(const char *violation);
