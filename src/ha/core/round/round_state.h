#pragma once
#include "base/sorted.h"
#include "ha/core/model/commit_parts.h"
#include "ha/core/round/usage.h"
#include "ha/core/rules/affinity.h"

/* The state of the CRM and of one of its rounds, and the facts that a round derives from them. */

typedef struct Crm Crm;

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
    bool omits_was_running; /* in the replay of a decision that release 0.4.0 or older recorded */
    bool predicts;          /* in a trial, where no obstacle passes: it does not wait for a copy */
    char *futile_wait; /* in a trial: the node whose newer copy would be awaited in vain; or NULL */

    /* while master */
    uint64_t quiet_version; /* of the snapshot on which a round found nothing to do; 0: none */
    bool settled;           /* and that round left no timer running */
    HaStatus *status;       /* as committed last */
    GHashTable *last_seen;  /* node -> int64_t *: ms */
    HaAffinity *affinity;   /* or NULL: not compiled yet */
    char *rules_text;       /* that it was compiled from */
    bool lacks_rules;       /* ha_rules_are_incomplete(): no VM migrates for a mere preference */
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
    GHashTable *start_waits; /* the same, since when its migration awaits its start */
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
/** round_begin: a round on @world, @base being the status to go on from; round_end() frees. */
void round_begin(HaRound *round, Crm *crm, HaEnv *env, const HaWorld *world, const HaStatus *base);
void round_end(HaRound *round);
void round_read_local_managers(HaRound *round);

/* round_facts.c */
bool round_power_lied(const HaRound *round, const char *node);    /* off on record, and alive */
bool round_power_pending(const HaRound *round, const char *node); /* a run for it may live */
/** round_has_disarmed: as the local manager of @node says, which may have died since */
bool round_has_disarmed(const HaRound *round, const char *node);
bool service_is_proven_dead(HaRound *round,
                            const HaService *service); /* so that it may be recovered */

/* service_load.c */
void service_load(HaRound *round, const HaService *service);
bool service_nodes(const HaRound *round, const HaService *service, const char **current,
                   const char **target);
/** service_affinity_nodes: the same for resource affinity, where a stopped VM counts on no node */
bool service_affinity_nodes(HaRound *round, const HaService *service, const char **current,
                            const char **target);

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
void crm_silent_put(const Crm *crm, GString *out);
void crm_silent_restore(Crm *crm, JsonObject *object);

/* returned.c */
bool crm_awaits_returned(const Crm *crm, int64_t now_ms); /* a node's grace runs */
void round_note_returned(HaRound *round);
/** round_awaits_resume: @run (nullable) may be suspended, and its node has just returned (S59) */
bool round_awaits_resume(HaRound *round, const HaRun *run);
bool round_node_resumes(HaRound *round, const char *node); /* the same for any run on @node */
void crm_returned_put(const Crm *crm, GString *out);
void crm_returned_restore(Crm *crm, JsonObject *object);

/* groups.c */
void round_migrate_groups(HaRound *round);
bool round_has_groups(const HaRound *round);
GPtrArray *round_group_rules(HaRound *round); /* HaRule, to be added to the rules; NULL: none */
bool round_failback(HaRound *round, const HaConfig *config);
