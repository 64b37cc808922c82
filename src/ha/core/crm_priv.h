#pragma once
#include "base/sorted.h"
#include "ha/core/affinity.h"
#include "ha/core/commit_parts.h"
#include "ha/core/crm.h"
#include "ha/core/disks.h"
#include "ha/core/rules.h"
#include "ha/core/usage.h"

/* What the files crm*.c, node.c, service.c, recovery.c, placement.c, rebalance.c, commands.c,
 * disarm.c and groups.c share. */

typedef enum { CRM_WAIT_FOR_QUORUM, CRM_SLAVE, CRM_MASTER, CRM_LOST_MANAGER_LOCK } CrmState;

typedef struct CrmPower CrmPower; /* a fence run that is, or was, on record */

/* resign.c. Times are boot_ms, or 0. */
typedef struct {
    int64_t stuck_ms;  /* since when the master cannot commit */
    int64_t vacant_ms; /* since when it leaves a vacant lease to other nodes */
    bool resigned;     /* because it was stuck, and no other node has taken over yet */
    bool last_resort;  /* no other node took the lease, so it is master although it cannot write */
} CrmResign;

/* Times on the boot clock; 0: never. */
typedef struct {
    int64_t seen_ms;    /* when the disk of any node was last seen stalled */
    int64_t own_ms;     /* since when this master sits out a stall of its own disk */
    int64_t gave_up_ms; /* when this CRM last resigned because it could not commit */
    int gave_up;        /* how often it has done so in close succession */
} CrmStalls;

struct Crm {
    CrmState state;
    bool shutdown_requested;
    bool left;
    bool disarmed; /* the completed disarm has been logged */
    int idle_rounds;
    HaLease lease;
    bool has_lease;
    HaTime asked;   /* when the lease was asked for or renewed last */
    HaTime counted; /* when a round counted last: rounds run on any change, counters by time */
    bool has_asked, has_counted;
    int64_t wake_ms;
    GHashTable *power; /* node -> CrmPower: outlives the time as master, as runs do */
    uint64_t power_runs;
    int64_t master_lost_ms; /* since when the master is seen offline; 0: it is not */
    CrmResign resign;
    CrmStalls stalls;
    bool predicts; /* in a trial, where no obstacle passes: it does not wait for a copy */

    /* while master */
    uint64_t quiet_version; /* of the snapshot on which a round found nothing to do; 0: none */
    bool settled;           /* and that round left no timer running */
    HaStatus *status;       /* as committed last */
    GHashTable *last_seen;  /* node -> int64_t *: ms */
    HaAffinity *affinity;   /* or NULL: not compiled yet */
    char *rules_text;       /* that it was compiled from */
    char *groups_text;
    uint64_t resources_version; /* which service is in which group */
    int imbalance_rounds;
    int groups_rounds;
    char *mode;       /* placement mode as reported last */
    char *unmeasured; /* node for whose figures services are only counted, as said; or NULL */
    uint64_t uids;
    GHashTable *unplaced;   /* sids already reported to have no node: a set */
    GHashTable *silent;     /* node -> whose local manager does not answer (silent.c), or NULL */
    GHashTable *returned;   /* node -> its grace for resuming VMs (returned.c), or NULL */
    GHashTable *uplinks;    /* sid -> int64_t *: ms since when it could follow an uplink; or NULL */
    GHashTable *copy_waits; /* sid -> int64_t *: ms since when it awaits a newer copy; or NULL */
    char *brake; /* nodes that a round before wanted to fence at once (S37), joined; or NULL */

    /* a commit under way */
    CommitParts parts;
    uint64_t commit_id;
    HaStatus *next;    /* its status; NULL: no commit is under way */
    GPtrArray *events; /* to be told once it is committed */
    bool commit_pending;
};

/* One round: the working copies, and what came of it. */
typedef struct {
    Crm *crm;
    HaEnv *env;
    const HaWorld *world;
    int64_t now_ms;
    bool counts; /* a full round's time has passed: counters of rounds go on */
    HaStatus *status;
    GHashTable *changed; /* sid -> HaConfig: configurations as changed in this round */
    GHashTable *modes;   /* node -> HaMode + 1, of nodes known when the round began */
    GHashTable *results; /* uid -> const HaResult * */
    HaUsage *usage;
    HaUsageMode usage_mode;
    GPtrArray *online; /* const HaNode *: online when the round began, sorted */
    GPtrArray *events;
    HaCommit *commit;
    GHashTable *lost;       /* nodes proven to be lost, this round: name -> HaOutcome + 1 */
    GHashTable *wanted;     /* nodes that power was asked for, this round (a set) */
    bool power_runs;        /* a fence run is under way: look again at every step */
    const char *rules_text; /* as they are in this round; NULL: none */
    const char *groups_text;
    char *new_rules;     /* written in this round, or NULL */
    GHashTable *plans;   /* component -> its plan (group_plan.h), or NULL */
    int64_t search_work; /* what those may still spend */
    bool replanned;      /* a new plan moves a service: another pass is needed */
    guint changes;       /* counts changes of services */
    guint *content;      /* by group: changes + 1 when it was last found to be in place; or NULL */
    int approvals;       /* of copies, in this commit */
    bool nodes_changed;
    bool braked;  /* nobody is fenced in this round (S37) */
    bool stopped; /* the round ended early */
    bool fully_disarmed;
} HaRound;

void round_emit(HaRound *round, HaEvent *event); /* (transfer full) */
void round_report(HaRound *round, const char *sid, const char *format, ...) G_GNUC_PRINTF(3, 4);
const HaConfig *round_config(HaRound *round, const char *sid); /* as changed; NULL: none */
HaConfig *round_change_config(HaRound *round, const char *sid);
HaRequest round_request(HaRound *round, const char *sid); /* no configuration: disabled */
HaNodeState round_node(const HaRound *round, const char *node);
bool round_online(const HaRound *round, const char *node);              /* node state online */
bool round_mode(const HaRound *round, const char *node, HaMode *mode);  /* false: not read */
const HaResult *round_result(HaRound *round, const HaService *service); /* NULL: none */
char *round_uid(HaRound *round);                                        /* (transfer full) */
GPtrArray *
round_sids(const HaRound *round); /* (transfer container): services under management, sorted */
void round_run(HaRound *round);
/** round_begin: a round on @world, @base being the status to go on from; round_end() frees. */
void round_begin(HaRound *round, Crm *crm, HaEnv *env, const HaWorld *world, const HaStatus *base);
void round_end(HaRound *round);
void round_read_local_managers(HaRound *round);
/** round_is_settled: after round_run(): time alone cannot make another round decide differently */
bool round_is_settled(const HaRound *round);
bool crm_awaits_returned(const Crm *crm, int64_t now_ms); /* returned.c: a node's grace runs */

/* node.c */
void round_update_nodes(HaRound *round);
void round_brake(
    HaRound *round); /* S37: before most of the cluster is fenced, two rounds agree on whom */
bool round_offline_for(HaRound *round, const char *node, int64_t duration_ms); /* as seen here */
bool round_node_lost(HaRound *round, const char *node);       /* away long enough to be fenced */
bool round_fence(HaRound *round, const char *node);           /* true: it is fenced now */
HaOutcome round_take_lease(HaRound *round, const char *node); /* its agent lease: fences it */

/* resign.c */
void crm_note_progress(Crm *crm, HaEnv *env, bool works);
const char *crm_must_resign(Crm *crm, HaEnv *env, const HaWorld *world); /* why, or NULL */
bool crm_stands_by(Crm *crm, HaEnv *env, const HaWorld *world); /* it must not take the lease */
/* Call it in each step, after crm_must_resign(). */
void crm_note_stalls(Crm *crm, HaEnv *env, const HaWorld *world);
void crm_resign_put(const Crm *crm, GString *out);
void crm_resign_restore(Crm *crm, JsonObject *memory);

/* uplink.c */
void round_note_uplinks(HaRound *round);
/** round_lacks_uplink: for @sid or a running member of @group; either may be NULL */
bool round_lacks_uplink(HaRound *round, const HaGroup *group, const char *sid, const char *node);
/** round_seeks_uplink: @service (nullable) must leave its node for one with an uplink */
bool round_seeks_uplink(const HaRound *round, const HaService *service);

/* flap.c */
void round_node_back(HaRound *round, const char *node);        /* it was away */
bool round_flaps(const HaRound *round, const char *node);      /* it gets no new services */
bool round_link_flaps(const HaRound *round, const char *node); /* likewise */
void round_settle_flaps(HaRound *round);                       /* says which are quiet again */

/* silent.c */
enum { HA_LRM_PATIENCE_MS = 10 * 1000 };                      /* for one to take its lease */
void round_listen(HaRound *round);                            /* which local managers do not run */
bool round_is_silent(const HaRound *round, const char *node); /* that of @node: it has no lease */
/** round_refusal: why nothing can be started on @node; NULL: it can */
const char *round_refusal(const HaRound *round, const char *node);
bool round_is_there(HaRound *round, const HaService *service); /* it runs where it is to */
/** round_is_left_frozen: its node has booted since it was frozen, so nothing of it runs any more */
bool round_is_left_frozen(HaRound *round, const HaService *service);

/* returned.c */
void round_note_returned(HaRound *round);
/** round_awaits_resume: @run (nullable) may be suspended, and its node has just returned (S59) */
bool round_awaits_resume(HaRound *round, const HaRun *run);
bool round_node_resumes(HaRound *round, const char *node); /* the same for any run on @node */

/* power.c */
void crm_power_free(gpointer run);
/* What became of the commit that began or ended runs; HA_PENDING: nobody knows. */
void crm_power_decided(Crm *crm, HaOutcome outcome);
void crm_power_notice(Crm *crm, HaEnv *env, const HaWorld *world);
void crm_power_depose(Crm *crm, HaEnv *env, const HaWorld *world); /* the master's node is lost */
void round_power_step(HaRound *round);                             /* runs on record */
void round_power_want(HaRound *round, const char *node);           /* it is lost */
bool round_power_lied(const HaRound *round, const char *node);     /* off on record, and alive */
bool round_power_pending(const HaRound *round, const char *node);  /* a run for it may live */
bool round_power_only(const HaRound *round, const char *node); /* and its power is not off yet */

/* service.c */
typedef struct {
    HaState from, to;
    const char *because;
} HaServiceMove;
const HaServiceMove *
ha_service_moves(size_t *count); /* the table: what is not in it does not happen */
const HaServiceMove *ha_service_find_move(HaState from, HaState to);
void service_set(HaRound *round, HaService *service, HaState state, const char *node,
                 const char *target, int timeout_s);
/** service_request_stopped: changes the requested state from started to stopped */
void service_request_stopped(HaRound *round, const HaService *service);
void service_step(HaRound *round, HaService *service);
void service_load(HaRound *round, const HaService *service);
bool service_nodes(const HaRound *round, const HaService *service, const char **current,
                   const char **target);
/** service_affinity_nodes: the same for resource affinity, where a stopped VM counts on no node */
bool service_affinity_nodes(HaRound *round, const HaService *service, const char **current,
                            const char **target);

/* recovery.c */
void service_recover(HaRound *round, HaService *service);
/* @target: the node that the caller has chosen; NULL: choose one now */
void service_recover_to(HaRound *round, HaService *service, const char *target);
bool service_is_proven_dead(HaRound *round,
                            const HaService *service); /* so that it may be recovered */

/* recovery_copy.c. The round_ functions are for a service with copies. */
HaAccess round_copy_access(HaRound *round, const HaService *service, const char *node);
HaHold round_copy_hold(HaRound *round, const HaService *service, const char *node, int64_t *loss_s);
int64_t round_copy_loss_end_s(HaRound *round, const HaService *service, const char *node);
/** round_could_host_in_maintenance: @node is in maintenance, and nothing else keeps @service away
 */
bool round_could_host_in_maintenance(HaRound *round, const HaService *service, const char *node);
/** round_newer_copy: G5: (nullable): the node to use instead of @placed (nullable) */
const char *round_newer_copy(HaRound *round, const HaService *service, const char *placed);
const char *round_awaited_copy(HaRound *round, const HaService *service, const char *node);
bool round_waits_for_copy(HaRound *round, const HaService *service, const char *node);
void round_end_copy_wait(HaRound *round, const HaService *service);
/* Both return whether they have changed the state of @service. */
bool service_leaves_faulty_disks(HaRound *round, HaService *service);
bool service_leaves_failed_starts(HaRound *round, HaService *service); /* only without a loss */

/** round_can_recover: another node would start @service without consent if its own were fenced */
bool round_can_recover(HaRound *round, const HaService *service);

/* escalation.c */
void round_escalate(HaRound *round);
/** service_awaits_kill: it is to run and cannot be killed, so only a fence changes its state */
bool service_awaits_kill(HaRound *round, HaService *service);

/* again.c */
void round_own_move(HaRound *round, HaService *service, const char *to); /* it begins */
void round_own_move_failed(HaRound *round, HaService *service, const HaResult *result);
bool round_own_move_waits(HaRound *round, const HaService *service);
bool round_own_move_avoids(const HaRound *round, const HaService *service, const char *node);
bool round_goes_home(HaRound *round, const HaService *service);

/* placement.c */
typedef enum { HA_PREFER_STAY, HA_PREFER_BEST, HA_PREFER_NEXT } HaPreference;
/* Nodes of the highest priority that are online, and all allowed ones. (transfer full), sorted */
void round_candidates(HaRound *round, const char *sid, GPtrArray **allowed, GPtrArray **preferred);
GHashTable *round_apart(HaRound *round, const char *sid);    /* node -> count; (transfer full) */
GHashTable *round_together(HaRound *round, const char *sid); /* node -> count; (transfer full) */
/** round_is_stuck: it does not run, and cannot where it is: a storage that it needs is lost there
 */
bool round_is_stuck(HaRound *round, const HaService *service);
void round_build_usage(HaRound *round);
/** round_rules: (transfer full): rules.cfg and the legacy groups, as ha_rules_parse() */
GPtrArray *round_rules(HaRound *round, GPtrArray *warnings);
void round_compile_rules(HaRound *round);

/** round_rank: the best node for @service alone. @excluded: (nullable): a set of nodes that it must
 * not take */
const char *round_rank(HaRound *round, const HaService *service, HaPreference preference,
                       GHashTable *excluded, const char **cause);
bool round_is_shaky(const HaRound *round, const char *node); /* it is used only as a last resort */
bool round_is_lost(const HaRound *round,
                   const HaService *service); /* its node is offline, or it is in recovery */
/** round_memory_needed: bytes for @service and those that it is kept with, on the node with that
 *  index in the load table */
double round_memory_needed(HaRound *round, const HaService *service, guint node);
/** round_lacks_memory: `overcommit=0` forbids HA to recover or move @service to @node (nullable) */
bool round_lacks_memory(HaRound *round, const HaService *service, const char *node);
/** round_would_stop_on: @service runs, and would be stopped after a migration: @node shuts down */
bool round_would_stop_on(HaRound *round, const HaService *service, const char *node);
/** round_can_host: @service can run on the online @node, leaving rules aside */
bool round_can_host(HaRound *round, const HaService *service, const char *node);

/* group_choice.c */
const char *round_choose(HaRound *round, const HaService *service, HaPreference preference);
/* The best node for one whose own is lost. @cause: (out): what decided, as timeline.h lists it */
const char *round_choose_anew(HaRound *round, const HaService *service, const char **cause);
/** round_group_nodes: (transfer full): by index of the load table, the nodes that rules allow for
 *  @group and that can host its members. @except: (nullable): a member to leave out */
bool *round_group_nodes(HaRound *round, const HaGroup *group, const char *except);
bool round_group_fails_back(HaRound *round, const HaGroup *group);
/** round_may_stay: its node is online, can host it, and no hard rule but keep together objects */
bool round_may_stay(HaRound *round, const HaService *service);
/** round_shares_node: a service that it is kept separate from stays on its node, or is coming there
 */
bool round_shares_node(HaRound *round, const HaService *service);

/* commands.c */
void round_take_commands(HaRound *round);
void round_queue_motion(HaRound *round, const char *action, const char *sid, const char *node);

/* rebalance.c, disarm.c, groups.c */
void round_rebalance(HaRound *round);
GPtrArray *round_bundles(HaRound *round); /* (element-type GPtrArray of sid): leader first */
bool round_disarm(HaRound *round, GPtrArray **held_up); /* true: the round ends here */
/** round_has_disarmed: as the local manager of @node says, which may have died since */
bool round_has_disarmed(const HaRound *round, const char *node);
void round_migrate_groups(HaRound *round);
bool round_has_groups(const HaRound *round);
GPtrArray *round_group_rules(HaRound *round); /* HaRule, to be added to the rules; NULL: none */
bool round_failback(HaRound *round, const HaConfig *config);
