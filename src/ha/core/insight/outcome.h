#pragma once
#include "ha/core/insight/statement.h"
#include "ha/core/insight/trial.h"
#include "ha/core/placement/view.h"

/* The result of a trial, as what-if, admission and explain all report it. */

/** ha_outcome_is_down: @service is to run, and does not at the end of @trial. */
bool ha_outcome_is_down(HaTrial *trial, const HaService *service);

/**
 * ha_outcome_why_down:
 * @view: of the trial's world
 * @brief: the caller also shows a verdict for each node, so the text need not summarize them
 *
 * Returns: (transfer full): a clause about @service
 */
char *ha_outcome_why_down(HaTrial *trial, HaView *view, const HaService *service, bool brief);

/** ha_outcome_stays_down: (transfer full): the same as a statement (ha_statement_stays_down()),
 *  whose nodes are those that have failed in @trial. Its "detail" is that clause. */
JsonObject *ha_outcome_stays_down(HaTrial *trial, HaView *view, const HaService *service);

/** ha_outcome_contention: (transfer full) (nullable): a host resource that the recovery @move needs
 *  on its target, as does another of @moves. How much of it the target has is not known. */
char *ha_outcome_contention(const HaWorld *world, const GPtrArray *moves, const HaTrialMove *move);

/** ha_outcome_risk: (transfer full) (nullable): that, or that the recovery uses a damaged replica,
 *  or that it depends on a hook script. @remedy: (out) (transfer none) */
char *ha_outcome_risk(const HaWorld *world, const GPtrArray *moves, const HaTrialMove *move,
                      const char **remedy);

/* What the VMs on an online node are configured to use. */
typedef struct {
    int services;
    double cpus, memory;
} HaLoad;
GHashTable *ha_outcome_loads(const HaWorld *world); /* (transfer full): each node -> HaLoad */

/** ha_outcome_overcommitted: (transfer full): [{node, memory_after, vm_memory}]: the nodes whose
 *  VMs have more memory in @after than in @before, and more than the node has for them. */
JsonArray *ha_outcome_overcommitted(const HaWorld *world, GHashTable *before, GHashTable *after);
char *ha_outcome_overcommit_text(JsonObject *row); /* (transfer full): of one such row */

/** ha_outcome_unknown: (transfer full): [text]: facts of online nodes that are missing or stale. */
JsonArray *ha_outcome_unknown(const HaWorld *world);

bool ha_outcome_has_online_replica(const HaWorld *world, const char *sid);
