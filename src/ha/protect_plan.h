#pragma once
#include "ha/core/model/env.h"
#include "needs/needs.h"

/* What a VM needs in order to survive the loss of its node. Pure like a core: each answer comes
 * from ha_what_if(), on a copy of the cluster's state in which the planned steps are done. */

typedef struct {
    const HaWorld *world;
    const HaTiming *timing;
    uint32_t vmid;
    const GuestNeeds *needs;
    const GPtrArray *nodes; /* GuestNode, as for ha_fitness_apply() */
    const GPtrArray *jobs;  /* ReplicationJob: of the whole cluster */
    GHashTable *no_room;    /* (nullable): node -> why the missing replicas do not fit there */

    char **targets;       /* (nullable): each of them gets a replica; else the best node does */
    bool sync;            /* one job is to be synchronous */
    const char *schedule; /* (nullable): replaces that of the jobs that are used */
    int64_t interval_s;   /* of @schedule, or else of a new job */
} ProtectQuery;

typedef struct {
    char *id, *target;
    bool create, enable, make_sync, reschedule; /* none: the job is used as it is */
} ProtectJob;

/* The lists other than jobs hold messages. */
typedef struct {
    GPtrArray *problems; /* what prevents a recovery; with any, the rest is void */
    GPtrArray *warnings; /* what a recovery costs */
    GPtrArray *unknown;  /* facts that are missing or stale, and were assumed to be good */
    GPtrArray *jobs;     /* ProtectJob */
    char *outcome;       /* (nullable): "if node1 fails, it restarts on node2 …" */
} ProtectPlan;

void protect_plan_free(ProtectPlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ProtectPlan, protect_plan_free)

ProtectPlan *protect_plan_new(const ProtectQuery *query); /* (transfer full) */

/**
 * protect_plan_verdict:
 * @sync: a replica counts only if it is in sync
 *
 * What-if for the VM's node in @world as it is. Only the start of a stopped VM is assumed.
 *
 * Returns: (transfer full): a plan without jobs
 */
ProtectPlan *protect_plan_verdict(const HaWorld *world, const HaTiming *timing, uint32_t vmid,
                                  bool sync);

/** protect_plan_state: (nullable): the state to request so that HA manages the VM, and neither
 *  starts nor stops it. NULL: the resource stays as it is. */
const char *protect_plan_state(const HaConfig *config, bool running);
